#include "central/web/text/qr_code.hpp"

#include <memory>

#include <qrencode.h>

#include "common/error.hpp"

namespace tapline::page {

Html qr_code(const std::string& text, const Html& label) {
    const std::unique_ptr<QRcode, decltype(&QRcode_free)> code(
        QRcode_encodeString8bit(text.c_str(), 0, QR_ECLEVEL_M), QRcode_free
    );
    if (!code) {
        throw Error(
            ErrorKind::data,
            "qr_code",
            "the QR code can't be made",
            "use `tapline-central devices enroll NAME`"
        );
    }
    constexpr int margin = 4;  // scanners need this much white around it
    Html path;
    for (int i = 0; i < code->width * code->width; ++i) {
        if ((code->data[i] & 1) != 0) {
            path += html("M{} {}h1v1h-1z", {i % code->width + margin, i / code->width + margin});
        }
    }
    return html(
        "<svg class='qr' role='img' aria-label='{0}' viewBox='0 0 {1} {1}' "
        "shape-rendering='crispEdges'><rect width='{1}' height='{1}' fill='#fff'/><path d='{2}' "
        "fill='#000'/></svg>",
        {label, code->width + 2 * margin, path}
    );
}

}  // namespace tapline::page
