#include "central/ops/backup/work.hpp"

#include <chrono>
#include <map>

#include <fmt/format.h>

#include "central/db/pg/programs.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::backup {

namespace {

using std::chrono::steady_clock;

constexpr std::chrono::milliseconds look_every{500};
constexpr std::chrono::seconds tell_every{5};
constexpr std::chrono::hours longest{24};

// PostgreSQL 15, 28.4.6: COPY progress; a row a connection that copies now.
constexpr std::string_view copied_sql = R"sql(
SELECT p.relid::bigint, p.tuples_processed
FROM pg_stat_progress_copy p JOIN pg_stat_activity a USING (pid)
WHERE p.datname = current_database() AND a.application_name = $1
)sql";

/// Rows copied so far, table by table: one that is finished isn't told any more.
class Copied {
  public:
    Copied(const Work& work, const std::string& application)
        : session_(work.connect), application_(application) {}

    [[nodiscard]] std::int64_t look() {
        std::int64_t sum = 0;
        for (const pg::Row row : session_.query(copied_sql, application_)) {
            auto& rows = tables_[row.integer(0)];
            rows = std::max(rows, row.integer(1));
        }
        for (const auto& [table, rows] : tables_) {
            sum += rows;
        }
        return sum;
    }

  private:
    pg::Session session_;
    std::string application_;
    std::map<std::int64_t, std::int64_t> tables_;
};

std::string line(
    const std::string& doing, std::int64_t rows, std::int64_t total, steady_clock::duration passed
) {
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(passed).count();
    if (total <= 0 || rows <= 0) {
        return fmt::format("{}: {} rows, {} s", doing, rows, seconds);
    }
    const std::int64_t percent = std::min<std::int64_t>(rows * 100 / total, 99);
    const std::int64_t left = std::max<std::int64_t>((total - rows) * seconds / rows, 0);
    return rows < total
               ? fmt::format(
                     "{}: {} % of about {} rows, {} s, about {} s to go",
                     doing,
                     percent,
                     total,
                     seconds,
                     left
                 )
               : fmt::format(
                     "{}: rows are done, indexes and keys are being built, {} s", doing, seconds
                 );
}

/// With several workers the last line says only that one of them died.
std::string telling_line(const std::string& text) {
    constexpr std::string_view mark = "error: ";
    if (const std::size_t found = text.find(mark); found != std::string::npos) {
        const std::size_t begin = found + mark.size();
        return printable(text.substr(begin, text.find('\n', begin) - begin));
    }
    std::string_view rest = text;
    while (rest.ends_with('\n')) {
        rest.remove_suffix(1);
    }
    const std::size_t at = rest.rfind('\n');
    return printable(std::string(at == std::string_view::npos ? rest : rest.substr(at + 1)));
}

/// The server's message seldom names the object that was being restored.
std::string failed_command(const std::string& text) {
    constexpr std::string_view mark = "Command was: ";
    const std::size_t found = text.find(mark);
    const std::size_t begin = found + mark.size();
    return found == std::string::npos
               ? ""
               : fmt::format(
                     " (in {})", printable(text.substr(begin, text.find('\n', begin) - begin), 120)
                 );
}

std::string_view kept_by(const std::string& program) {
    return program.find("pg_restore") == std::string::npos
               ? "its partial output was discarded"
               : "the dump is unchanged, and the partial copy was dropped";
}

std::string_view advice_for(const std::string& line) {
    const auto says = [&line](const char* words) { return line.find(words) != std::string::npos; };
    if (says("row-level security")) {
        return "policies hide rows from this role: connect as a superuser or a role with BYPASSRLS";
    }
    if (says("does not exist")) {
        return "a function may name an object that is gone, or rely on search_path: correct the "
               "names in its body, and give each its schema";
    }
    return "the message above comes from that program; fix its cause, then try again";
}

void check_end(const ChildEnd& end, const std::string& program) {
    if (end.exit_code == 0) {
        return;
    }
    if (end.err.find("No space left on device") != std::string::npos ||
        end.err.find("could not extend file") != std::string::npos) {
        throw Error(
            ErrorKind::storage_full,
            "disk_full",
            fmt::format("{}: {}", program, telling_line(end.err)),
            "its partial output was discarded; make room with `backup remove`, or keep fewer "
            "backups (--keep-days)"
        );
    }
    const std::string line = telling_line(end.err);
    const std::string what = fmt::format(
        "{} failed with exit code {}: {}{}", program, end.exit_code, line, failed_command(end.err)
    );
    const std::string hint = fmt::format("{}; {}", kept_by(program), advice_for(line));
    if (line.find("ERROR: ") != std::string::npos) {
        throw StatementRefused(ErrorKind::pg, "program_failed", what, hint);
    }
    throw Error(ErrorKind::pg, "program_failed", what, hint);
}

}  // namespace

void run_watched(
    const Work& work, const Child& child, std::int64_t total, const std::string& doing
) {
    ChildLimits limits{longest};
    limits.stop = work.stop;
    const std::string application = work.connect.application_name;
    auto running =
        std::async(std::launch::async, [&] { return pg::run_client(child, limits, work.connect); });
    const auto begun = steady_clock::now();
    auto told = begun;
    std::optional<Copied> copied;
    while (running.wait_for(look_every) != std::future_status::ready) {
        const auto now = steady_clock::now();
        if (work.reporter.is_silent() || now - begun < tell_every / 2) {
            continue;
        }
        try {
            if (!copied) {
                copied.emplace(work, application);
            }
            // More often than it is told: a table counts only with the rows that were seen.
            const std::int64_t rows = copied->look();
            if (now - told >= tell_every) {
                told = now;
                work.reporter.say(line(doing, rows, total, now - begun));
            }
        } catch (const Error&) {  // the program itself will say what is wrong
            copied.reset();
        }
    }
    check_end(running.get(), doing);
}

}  // namespace tapline::backup
