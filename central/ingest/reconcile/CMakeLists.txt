tapline_library(tapline_reconcile SMALL
    SOURCES accept.cpp account.cpp books.cpp correct.cpp days.cpp journals.cpp late_pours.cpp prices.cpp
        read_accounts.cpp report.cpp write_transaction.cpp
    LINK tapline_pours tapline_bar tapline_pg tapline_common)
