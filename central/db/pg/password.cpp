#include "central/db/pg/password.hpp"

#include "central/db/pg/connection.hpp"

namespace tapline::pg {

std::string hash_password(Session& session, const std::string& role, const std::string& password) {
    require_no_nul(password);
    Connection& connection = *session.connection();
    std::string hash;
    connection.checked([&] {
        hash =
            connection.client().encrypt_password(role.c_str(), password.c_str(), "scram-sha-256");
    });
    return hash;
}

}  // namespace tapline::pg
