// The table [page] of central.toml; docs/reference/page.md explains each key.
#pragma once

#include <cstdint>
#include <string>

#include "common/quantity.hpp"

namespace tapline::page {

struct Settings {
    std::string listen;        ///< "HOST:PORT"; empty: no page
    std::string database_url;  ///< empty: that of `serve`
    std::string zone = "UTC";
    std::string currency;  ///< follows each amount
    Units units = Units::metric;
    bool masks_cards = false;  ///< for the role `see`
    std::string url;           ///< the address that browsers see, if a proxy stands in front
    std::string certificate;
    std::string key;
    std::string proxy_ca;    ///< signs the certificate of the proxy that may name users
    std::string proxy_name;  ///< the common name in that certificate
    std::int64_t session_minutes = 12 * 60;
    std::int64_t cache_s = 10;  ///< 0: every request reads the database
    std::string file;           ///< that these were read from, for messages
};

}  // namespace tapline::page
