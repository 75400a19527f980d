# Every Raspberry Pi with a 32-bit system, the Zero and the 1 (ARMv6) too: Debian's armhf code is ARMv7 and
# ends there with an illegal instruction, so this is armel's, for that processor, and needs no library of the Pi.
set(TAPLINE_TARGET pi-zero)
set(TAPLINE_TRIPLE arm-linux-gnueabi)
set(TAPLINE_EMULATOR qemu-arm-static -cpu arm1176)
set(TAPLINE_DEBIAN_ARCHITECTURE armhf)
set(CMAKE_SYSTEM_PROCESSOR arm)
set(CMAKE_CXX_FLAGS_INIT "-march=armv6kz+fp -mfloat-abi=softfp -marm -Wno-psabi")
# This processor has no atomic operations of 64 bits.
set(CMAKE_CXX_STANDARD_LIBRARIES -latomic)
include(${CMAKE_CURRENT_LIST_DIR}/target.cmake)
