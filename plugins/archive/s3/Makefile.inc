# The unit test links the parts that need no server.
s3_offline_sources = plugins/archive/s3/listing.c plugins/archive/s3/listing.h \
    plugins/common/aws.h plugins/common/hex.h \
    plugins/archive/s3/credentials.c plugins/archive/s3/credentials.h \
    plugins/archive/s3/location.c plugins/archive/s3/location.h \
    plugins/archive/s3/provider.c plugins/archive/s3/provider.h \
    plugins/archive/s3/session.c plugins/archive/s3/session.h \
    plugins/archive/s3/sign.c plugins/archive/s3/sign.h \
    plugins/archive/s3/xml.c plugins/archive/s3/xml.h

if PLUGIN_ARCHIVE_S3
plugins_PROGRAMS += plugins/archive/s3/s3.so
plugins_archive_s3_s3_so_SOURCES = plugins/archive/s3/s3.c $(s3_offline_sources) \
    plugins/archive/s3/diagnose.c plugins/archive/s3/diagnose.h \
    plugins/archive/s3/http.c plugins/archive/s3/http.h \
    plugins/archive/s3/identity.c plugins/archive/s3/identity.h \
    plugins/archive/s3/request.c plugins/archive/s3/request.h
plugins_archive_s3_s3_so_CFLAGS = $(PLUGIN_CFLAGS) $(CURL_CFLAGS) $(CRYPTO_CFLAGS) $(EXPAT_CFLAGS) \
    $(JANSSON_CFLAGS)
plugins_archive_s3_s3_so_LDFLAGS = $(PLUGIN_LINK)
plugins_archive_s3_s3_so_LDADD = $(CURL_LIBS) $(CRYPTO_LIBS) $(EXPAT_LIBS) $(JANSSON_LIBS)
endif
