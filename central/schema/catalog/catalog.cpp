#include "central/schema/catalog/catalog.hpp"

namespace tapline::catalog {

std::string value_of(const Attributes& attributes, const std::string& name) {
    const auto found = attributes.find(name);
    return found == attributes.end() ? std::string() : found->second;
}

std::set<std::string> attribute_names(const Attributes& expected, const Attributes& found) {
    std::set<std::string> names;
    for (const Attributes* side : {&expected, &found}) {
        for (const auto& [name, value] : *side) {
            names.insert(name);
        }
    }
    return names;
}

Objects with_parts(const Objects& objects, ObjectIds names) {
    Objects found;
    while (!names.empty()) {
        ObjectIds parts;
        for (const auto& [name, object] : objects) {
            if (names.contains(name)) {
                found.emplace(name, object);
            } else if (names.contains(object.of) && !found.contains(name)) {
                parts.insert(name);
            }
        }
        names = std::move(parts);
    }
    return found;
}

void drop_with_parts(Objects& objects, ObjectIds names) {
    for (const auto& [name, object] : with_parts(objects, std::move(names))) {
        objects.erase(name);
    }
}

Parts split(Catalog whole) {
    Parts parts;
    parts.tapline = {whole.server_major, whole.owners, {}};
    parts.app = std::move(whole);
    Objects& rest = parts.app.objects;
    Objects& ours = parts.tapline.objects;
    for (auto it = rest.begin(); it != rest.end();) {
        const auto next = std::next(it);
        if (it->second.home == "tapline") {
            ours.insert(ours.end(), rest.extract(it));
        }
        it = next;
    }
    return parts;
}

}  // namespace tapline::catalog
