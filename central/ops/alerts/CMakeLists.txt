tapline_library(tapline_alerts SMALL
    SOURCES decide.cpp messages.cpp monitor.cpp pinger.cpp sender.cpp serving_lock.cpp settings.cpp store.cpp
    LINK tapline_health tapline_webhook)
