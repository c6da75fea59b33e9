/* Where a node accepts peers without authenticating them, from narrow to wide. */
#ifndef BASE_EXPOSURE_H
#define BASE_EXPOSURE_H

enum exposure {
    EXPOSURE_NONE,     /* peers authenticate, there are none, or all are on loopback */
    EXPOSURE_NO_PORT,  /* a single node of release 0.1, which has never listened for peers */
    EXPOSURE_LOOPBACK, /* it listens on loopback, but has peers on other machines */
    EXPOSURE_ONE_HOST,
    EXPOSURE_ALL_ADDRESSES
};

#endif
