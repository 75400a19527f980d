// The TLS context, declared separately so that its users needn't include Asio's streams.
#pragma once

#include <memory>

namespace boost::asio::ssl {
class context;
}

namespace tapline {

using TlsContext = std::shared_ptr<boost::asio::ssl::context>;

}  // namespace tapline
