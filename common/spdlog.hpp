// Includes spdlog with common/format.hpp, so that log calls don't compile fmt's formatting in each
// unit.
#pragma once

#include <spdlog/spdlog.h>

#include "common/format.hpp"
