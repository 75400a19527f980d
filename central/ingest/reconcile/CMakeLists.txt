tapline_library(tapline_reconcile SMALL
    SOURCES account.cpp books.cpp correct.cpp days.cpp journals.cpp late_pours.cpp read_accounts.cpp report.cpp
    LINK tapline_bar tapline_pg tapline_common)
