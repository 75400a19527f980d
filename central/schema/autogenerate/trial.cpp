#include "central/schema/autogenerate/trial.hpp"

#include <utility>

#include "central/schema/autogenerate/model/dependencies.hpp"
#include "central/schema/catalog/read.hpp"
#include "central/schema/catalog/replay.hpp"
#include "common/error.hpp"

namespace tapline::draft {

Schema read_lineage_schema(
    pg::Session& session,
    revision::LineageName lineage,
    const std::optional<catalog::Owners>& owners
) {
    Schema schema{std::move(catalog::split(catalog::read_catalog(session, owners)).of(lineage))};
    drop_own_objects(schema.objects);
    return schema;
}

Trial::Trial(
    const revision::Destination& destination,
    std::vector<std::string> parents,
    pg::ConnectOptions server,
    std::optional<catalog::Owners> owners
)
    : destination_(destination),
      parents_(std::move(parents)),
      server_(std::move(server)),
      owners_(std::move(owners)),
      set_(destination.dependencies) {
    set_.push_back({destination.name, destination.lineage});
    start({});
}

void Trial::start(const std::vector<DraftFile>& files) {
    std::vector<revision::Revision> all = destination_.lineage.revisions();
    for (const DraftFile& file : files) {
        all.push_back(file.read);
    }
    set_.back().lineage = revision::Lineage(std::move(all), destination_.dependency_ids);
    if (at_parents_) {
        return;
    }
    runner_.reset();
    catalog::run_replay(server_, [this](catalog::Placement placement) {
        scratch_.emplace(server_, placement);
        revision::Runner replay(
            set_, {.connect = scratch_->connect(), .skips_failing_writes = true}
        );
        for (const auto& dependency : destination_.dependencies) {
            for (const std::string& id : dependency.lineage.heads()) {
                replay.upgrade(id);
            }
        }
        for (const std::string& id : parents_) {
            replay.upgrade(id);
        }
    });
    runner_.emplace(
        set_, revision::RunOptions{.connect = scratch_->connect(), .discard_rows = true}
    );
    at_parents_ = true;
}

void Trial::run(const DraftFile& file, revision::Direction direction) {
    at_parents_ = false;
    const revision::NewRevision& headers = file.revision;
    if (direction == revision::Direction::upgrade) {
        runner_->upgrade(headers.id);
    } else {
        runner_->downgrade(
            headers.id + "@" + (headers.revises.empty() ? "base" : headers.revises.front())
        );
    }
}

Schema Trial::read() {
    return read_lineage_schema(runner_->session(), destination_.name, owners_);
}

Schema Trial::with_dependencies(Schema schema) {
    read_dependencies(runner_->session(), schema);
    return schema;
}

bool Trial::try_rename(const Step& step) {
    try {
        runner_->session().run(step.sql);
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        if (step.consent == Consent::given) {
            throw Error(
                ErrorKind::usage,
                "bad_rename",
                fmt::format("{} can't become {}: {}", step.object, step.renamed_to, error.what()),
                "rename each object once. If the new name is still taken, free it in an earlier "
                "draft"
            );
        }
        return false;
    }
    at_parents_ = false;
    return true;
}

Renamed Trial::apply_renames(
    const Schema& head, const Schema& wanted, const RenameOptions& options
) {
    return find_renames(head, wanted, options, [this](std::vector<Rename>& renames) {
        // If the new name is still taken, the object is dropped and created instead.
        std::erase_if(renames, [this](const Rename& rename) { return !try_rename(rename.step); });
        return with_dependencies(read());
    });
}

}  // namespace tapline::draft
