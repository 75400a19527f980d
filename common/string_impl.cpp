// Since C++20 every unit compiles its own copy of std::string's functions, and the linker keeps the
// first. Those of a unit built with -Os copy short strings several times slower on x86. This unit
// is built for speed and linked before the libraries, so its copies win.
#include <string>

template class std::basic_string<char>;
