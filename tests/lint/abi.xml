<abi-corpus version='2.1' architecture='elf-amd-x86_64'>
  <elf-function-symbols>
    <elf-symbol name='dkv_abi' type='func-type' binding='global-binding' visibility='default-visibility' is-defined='yes'/>
  </elf-function-symbols>
  <abi-instr address-size='64' path='tests/lint/abi.c' language='LANG_C11'>
    <type-decl name='bool' size-in-bits='8' id='type-id-1'/>
    <type-decl name='char' size-in-bits='8' id='type-id-2'/>
    <array-type-def dimensions='1' type-id='type-id-2' size-in-bits='992' id='type-id-3'>
      <subrange length='124' type-id='type-id-4' id='type-id-5'/>
    </array-type-def>
    <array-type-def dimensions='1' type-id='type-id-2' size-in-bits='1024' id='type-id-6'>
      <subrange length='128' type-id='type-id-4' id='type-id-7'/>
    </array-type-def>
    <array-type-def dimensions='1' type-id='type-id-2' size-in-bits='2016' id='type-id-8'>
      <subrange length='252' type-id='type-id-4' id='type-id-9'/>
    </array-type-def>
    <array-type-def dimensions='1' type-id='type-id-2' size-in-bits='2048' id='type-id-10'>
      <subrange length='256' type-id='type-id-4' id='type-id-11'/>
    </array-type-def>
    <enum-decl name='dkv_abi_numbers' id='type-id-12'>
      <underlying-type type-id='type-id-13'/>
    </enum-decl>
    <enum-decl name='dkv_log_level' id='type-id-14'>
      <underlying-type type-id='type-id-13'/>
      <enumerator name='DKV_LOG_DEBUG' value='0'/>
      <enumerator name='DKV_LOG_INFO' value='1'/>
      <enumerator name='DKV_LOG_WARNING' value='2'/>
      <enumerator name='DKV_LOG_ERROR' value='3'/>
    </enum-decl>
    <enum-decl name='dkv_mutation_kind' id='type-id-15'>
      <underlying-type type-id='type-id-13'/>
      <enumerator name='DKV_PUT' value='1'/>
      <enumerator name='DKV_DELETE' value='2'/>
    </enum-decl>
    <enum-decl name='dkv_option_type' id='type-id-16'>
      <underlying-type type-id='type-id-13'/>
      <enumerator name='DKV_OPTION_STRING' value='1'/>
      <enumerator name='DKV_OPTION_BOOL' value='2'/>
      <enumerator name='DKV_OPTION_INT' value='3'/>
      <enumerator name='DKV_OPTION_SIZE' value='4'/>
      <enumerator name='DKV_OPTION_DURATION' value='5'/>
      <enumerator name='DKV_OPTION_CHOICE' value='6'/>
    </enum-decl>
    <enum-decl name='dkv_plugin_kind' id='type-id-17'>
      <underlying-type type-id='type-id-13'/>
      <enumerator name='DKV_PLUGIN_STORAGE' value='1'/>
      <enumerator name='DKV_PLUGIN_TRANSPORT' value='2'/>
      <enumerator name='DKV_PLUGIN_ARCHIVE' value='3'/>
    </enum-decl>
    <enum-decl name='dkv_role' id='type-id-18'>
      <underlying-type type-id='type-id-13'/>
      <enumerator name='DKV_ROLE_PEER_CLIENT' value='1'/>
      <enumerator name='DKV_ROLE_PEER_SERVER' value='2'/>
      <enumerator name='DKV_ROLE_HTTP_CLIENT' value='3'/>
      <enumerator name='DKV_ROLE_HTTP_SERVER' value='4'/>
      <enumerator name='DKV_ROLE_GRPC_SERVER' value='5'/>
    </enum-decl>
    <enum-decl name='dkv_status_code' id='type-id-19'>
      <underlying-type type-id='type-id-13'/>
      <enumerator name='DKV_ENOENT' value='-1'/>
      <enumerator name='DKV_EINVAL' value='-2'/>
      <enumerator name='DKV_ENOTSUP' value='-3'/>
      <enumerator name='DKV_ENOMEM' value='-4'/>
      <enumerator name='DKV_ENOSPC' value='-5'/>
      <enumerator name='DKV_ETOOBIG' value='-6'/>
      <enumerator name='DKV_EIO' value='-7'/>
      <enumerator name='DKV_ECORRUPT' value='-8'/>
      <enumerator name='DKV_EUNAVAIL' value='-9'/>
      <enumerator name='DKV_EUNCERTAIN' value='-10'/>
      <enumerator name='DKV_ECANCELED' value='-11'/>
      <enumerator name='DKV_EPERM' value='-12'/>
      <enumerator name='DKV_ELOST' value='-13'/>
      <enumerator name='DKV_STATUS_MIN' value='-1000'/>
    </enum-decl>
    <type-decl name='int' size-in-bits='32' id='type-id-20'/>
    <type-decl name='long int' size-in-bits='64' id='type-id-21'/>
    <class-decl name='dkv_apply' size-in-bits='512' is-struct='yes' visibility='default' id='type-id-22'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='op' type-id='type-id-23' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='index' type-id='type-id-24' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='mutations' type-id='type-id-25' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='count' type-id='type-id-26' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_archive' size-in-bits='256' is-struct='yes' visibility='default' id='type-id-27'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='reserved' type-id='type-id-28' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_archive_args' size-in-bits='512' is-struct='yes' visibility='default' id='type-id-29'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='size' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='reserved' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='host' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='options' type-id='type-id-32' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='location' type-id='type-id-33' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='endpoint' type-id='type-id-33' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='region' type-id='type-id-33' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='ca_file' type-id='type-id-33' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='credentials_file' type-id='type-id-33' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_archive_ops' size-in-bits='512' is-struct='yes' visibility='default' id='type-id-34'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='size' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='reserved' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='open' type-id='type-id-35' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='close' type-id='type-id-36' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='put' type-id='type-id-37' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='get' type-id='type-id-38' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='list' type-id='type-id-39' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='remove' type-id='type-id-40' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='keeps_versions' type-id='type-id-41' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_certificate' size-in-bits='4160' is-struct='yes' visibility='default' id='type-id-42'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='not_before' type-id='type-id-43' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='not_after' type-id='type-id-43' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='id' type-id='type-id-44' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='544'>
        <var-decl name='reserved' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='576'>
        <var-decl name='key' type-id='type-id-45' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='832'>
        <var-decl name='root_key' type-id='type-id-45' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1088'>
        <var-decl name='name' type-id='type-id-10' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='3136'>
        <var-decl name='issuer' type-id='type-id-6' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_certificate_id' size-in-bits='416' is-struct='yes' visibility='default' id='type-id-44'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='issuer_key' type-id='type-id-45' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='serial' type-id='type-id-46' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_error' size-in-bits='2048' is-struct='yes' visibility='default' id='type-id-47'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='status' type-id='type-id-48' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='text' type-id='type-id-8' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_get' size-in-bits='512' is-struct='yes' visibility='default' id='type-id-49'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='read' type-id='type-id-50' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='key' type-id='type-id-51' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_host' size-in-bits='448' is-struct='yes' visibility='default' id='type-id-52'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='size' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='reserved' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='ctx' type-id='type-id-32' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='log' type-id='type-id-53' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='now_ms' type-id='type-id-54' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='is_stopping' type-id='type-id-55' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='before_commit' type-id='type-id-56' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='is_waiting' type-id='type-id-55' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_index' size-in-bits='384' is-struct='yes' visibility='default' id='type-id-57'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='op' type-id='type-id-23' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='index' type-id='type-id-24' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_mutation' size-in-bits='384' is-struct='yes' visibility='default' id='type-id-58'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='kind' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='reserved' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='revision' type-id='type-id-24' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='key' type-id='type-id-51' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='value' type-id='type-id-51' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_op' size-in-bits='320' is-struct='yes' visibility='default' id='type-id-23'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='done' type-id='type-id-59' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='deadline_ms' type-id='type-id-24' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='plugin' type-id='type-id-60' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='reserved' type-id='type-id-32' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_option' size-in-bits='512' is-struct='yes' visibility='default' id='type-id-61'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='name' type-id='type-id-33' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='type' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='96'>
        <var-decl name='flags' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='offset' type-id='type-id-26' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='fallback' type-id='type-id-33' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='min' type-id='type-id-43' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='max' type-id='type-id-43' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='choices' type-id='type-id-62' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='help' type-id='type-id-33' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_peer' size-in-bits='9280' is-struct='yes' visibility='default' id='type-id-63'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='flags' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='name' type-id='type-id-10' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='2080'>
        <var-decl name='detail' type-id='type-id-3' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='3072'>
        <var-decl name='common_name' type-id='type-id-10' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='5120'>
        <var-decl name='certificate' type-id='type-id-42' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_plugin' size-in-bits='832' is-struct='yes' visibility='default' id='type-id-64'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='magic' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='abi_major' type-id='type-id-65' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='48'>
        <var-decl name='abi_minor' type-id='type-id-65' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='name' type-id='type-id-33' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='version' type-id='type-id-33' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='size' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='224'>
        <var-decl name='kind' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='flags' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='288'>
        <var-decl name='libevent' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='summary' type-id='type-id-33' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='options' type-id='type-id-66' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='options_size' type-id='type-id-26' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='512'>
        <var-decl name='ops' type-id='type-id-67' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='576'>
        <var-decl name='reserved' type-id='type-id-28' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_read' size-in-bits='384' is-struct='yes' visibility='default' id='type-id-50'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='op' type-id='type-id-23' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='emit' type-id='type-id-68' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_reader' size-in-bits='192' is-struct='yes' visibility='default' id='type-id-69'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='store' type-id='type-id-70' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='reserved' type-id='type-id-60' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_restore' size-in-bits='192' is-struct='yes' visibility='default' id='type-id-71'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='store' type-id='type-id-70' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='reserved' type-id='type-id-60' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_restore_write' size-in-bits='448' is-struct='yes' visibility='default' id='type-id-72'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='op' type-id='type-id-23' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='puts' type-id='type-id-25' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='count' type-id='type-id-26' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_rewrite' size-in-bits='192' is-struct='yes' visibility='default' id='type-id-73'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='flags' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='step' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='keys' type-id='type-id-24' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='copy' type-id='type-id-74' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_scan' size-in-bits='704' is-struct='yes' visibility='default' id='type-id-75'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='read' type-id='type-id-50' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='prefix' type-id='type-id-51' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='512'>
        <var-decl name='after' type-id='type-id-51' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='640'>
        <var-decl name='limit' type-id='type-id-24' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_slice' size-in-bits='128' is-struct='yes' visibility='default' id='type-id-51'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='data' type-id='type-id-32' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='len' type-id='type-id-26' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_snapshot' size-in-bits='256' is-struct='yes' visibility='default' id='type-id-76'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='store' type-id='type-id-70' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='index' type-id='type-id-24' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='reserved' type-id='type-id-60' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_snapshot_read' size-in-bits='512' is-struct='yes' visibility='default' id='type-id-77'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='read' type-id='type-id-50' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='bytes_max' type-id='type-id-26' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='end' type-id='type-id-1' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_storage_ops' size-in-bits='1920' is-struct='yes' visibility='default' id='type-id-78'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='size' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='reserved' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='open' type-id='type-id-79' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='close' type-id='type-id-80' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='reader_open' type-id='type-id-81' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='reader_close' type-id='type-id-82' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='get' type-id='type-id-83' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='scan' type-id='type-id-84' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='apply' type-id='type-id-85' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='512'>
        <var-decl name='applied' type-id='type-id-86' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='576'>
        <var-decl name='sync' type-id='type-id-86' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='640'>
        <var-decl name='snapshot_open' type-id='type-id-87' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='704'>
        <var-decl name='snapshot_read' type-id='type-id-88' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='768'>
        <var-decl name='snapshot_close' type-id='type-id-89' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='832'>
        <var-decl name='restore_open' type-id='type-id-90' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='896'>
        <var-decl name='restore_write' type-id='type-id-91' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='960'>
        <var-decl name='restore_commit' type-id='type-id-92' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1024'>
        <var-decl name='restore_abort' type-id='type-id-93' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1088'>
        <var-decl name='full' type-id='type-id-94' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1152'>
        <var-decl name='explain' type-id='type-id-95' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1216'>
        <var-decl name='summary' type-id='type-id-96' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1280'>
        <var-decl name='stats' type-id='type-id-97' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1344'>
        <var-decl name='check' type-id='type-id-98' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1408'>
        <var-decl name='limits' type-id='type-id-99' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1472'>
        <var-decl name='scan_keys' type-id='type-id-84' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1536'>
        <var-decl name='descriptors' type-id='type-id-100' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1600'>
        <var-decl name='rewrite' type-id='type-id-101' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1664'>
        <var-decl name='scan_sizes' type-id='type-id-84' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1728'>
        <var-decl name='salvage' type-id='type-id-102' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1792'>
        <var-decl name='scan_reverse' type-id='type-id-84' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1856'>
        <var-decl name='scan_keys_reverse' type-id='type-id-84' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_store' size-in-bits='512' is-struct='yes' visibility='default' id='type-id-103'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='ops' type-id='type-id-104' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='host' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='caps' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='160'>
        <var-decl name='key_max' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='value_max' type-id='type-id-24' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='reserved' type-id='type-id-28' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_store_args' size-in-bits='448' is-struct='yes' visibility='default' id='type-id-105'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='size' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='flags' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='host' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='options' type-id='type-id-32' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='inner' type-id='type-id-70' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='home' type-id='type-id-106' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='cluster' type-id='type-id-33' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='node' type-id='type-id-33' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_summary' size-in-bits='576' is-struct='yes' visibility='default' id='type-id-107'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='op' type-id='type-id-23' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='prefix' type-id='type-id-51' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='count' type-id='type-id-24' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='512'>
        <var-decl name='revision' type-id='type-id-24' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_transport' size-in-bits='448' is-struct='yes' visibility='default' id='type-id-108'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='ops' type-id='type-id-109' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='host' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='caps' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='160'>
        <var-decl name='reserved0' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='reserved' type-id='type-id-28' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_transport_args' size-in-bits='448' is-struct='yes' visibility='default' id='type-id-110'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='size' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='uses' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='host' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='options' type-id='type-id-32' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='cluster' type-id='type-id-33' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='node' type-id='type-id-33' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='is_revoked' type-id='type-id-111' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='revoked_ctx' type-id='type-id-32' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_transport_ops' size-in-bits='704' is-struct='yes' visibility='default' id='type-id-112'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='size' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='reserved' type-id='type-id-30' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='open' type-id='type-id-113' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='close' type-id='type-id-114' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='wrap' type-id='type-id-115' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='peer' type-id='type-id-116' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='explain' type-id='type-id-117' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='reload' type-id='type-id-118' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='flush' type-id='type-id-119' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='512'>
        <var-decl name='end' type-id='type-id-119' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='576'>
        <var-decl name='expires' type-id='type-id-120' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='640'>
        <var-decl name='certificates' type-id='type-id-121' visibility='default'/>
      </data-member>
    </class-decl>
    <typedef-decl name='__int32_t' type-id='type-id-20' id='type-id-122'/>
    <typedef-decl name='__int64_t' type-id='type-id-21' id='type-id-123'/>
    <typedef-decl name='__uint16_t' type-id='type-id-124' id='type-id-125'/>
    <typedef-decl name='__uint32_t' type-id='type-id-126' id='type-id-127'/>
    <typedef-decl name='__uint64_t' type-id='type-id-4' id='type-id-128'/>
    <typedef-decl name='__uint8_t' type-id='type-id-129' id='type-id-130'/>
    <typedef-decl name='dkv_archive_data_fn' type-id='type-id-131' id='type-id-132'/>
    <typedef-decl name='dkv_archive_name_fn' type-id='type-id-133' id='type-id-134'/>
    <typedef-decl name='dkv_certificate_fn' type-id='type-id-135' id='type-id-136'/>
    <typedef-decl name='int32_t' type-id='type-id-122' id='type-id-48'/>
    <typedef-decl name='int64_t' type-id='type-id-123' id='type-id-43'/>
    <typedef-decl name='size_t' type-id='type-id-4' id='type-id-26'/>
    <typedef-decl name='uint16_t' type-id='type-id-125' id='type-id-65'/>
    <typedef-decl name='uint32_t' type-id='type-id-127' id='type-id-30'/>
    <typedef-decl name='uint64_t' type-id='type-id-128' id='type-id-24'/>
    <typedef-decl name='uint8_t' type-id='type-id-130' id='type-id-137'/>
    <array-type-def dimensions='1' type-id='type-id-137' size-in-bits='160' id='type-id-46'>
      <subrange length='20' type-id='type-id-4' id='type-id-138'/>
    </array-type-def>
    <array-type-def dimensions='1' type-id='type-id-137' size-in-bits='256' id='type-id-45'>
      <subrange length='32' type-id='type-id-4' id='type-id-139'/>
    </array-type-def>
    <union-decl name='__anonymous_union__' size-in-bits='64' is-anonymous='yes' visibility='default' id='type-id-67'>
      <data-member access='public'>
        <var-decl name='storage' type-id='type-id-104' visibility='default'/>
      </data-member>
      <data-member access='public'>
        <var-decl name='transport' type-id='type-id-109' visibility='default'/>
      </data-member>
      <data-member access='public'>
        <var-decl name='archive' type-id='type-id-140' visibility='default'/>
      </data-member>
    </union-decl>
    <type-decl name='unnamed-enum-underlying-type-32' is-anonymous='yes' size-in-bits='32' alignment-in-bits='32' id='type-id-13'/>
    <type-decl name='unsigned char' size-in-bits='8' id='type-id-129'/>
    <type-decl name='unsigned int' size-in-bits='32' id='type-id-126'/>
    <type-decl name='unsigned long int' size-in-bits='64' id='type-id-4'/>
    <type-decl name='unsigned short int' size-in-bits='16' id='type-id-124'/>
    <array-type-def dimensions='1' type-id='type-id-32' size-in-bits='128' id='type-id-60'>
      <subrange length='2' type-id='type-id-4' id='type-id-141'/>
    </array-type-def>
    <array-type-def dimensions='1' type-id='type-id-32' size-in-bits='256' id='type-id-28'>
      <subrange length='4' type-id='type-id-4' id='type-id-142'/>
    </array-type-def>
    <pointer-type-def type-id='type-id-143' size-in-bits='64' id='type-id-55'/>
    <pointer-type-def type-id='type-id-1' size-in-bits='64' id='type-id-144'/>
    <pointer-type-def type-id='type-id-145' size-in-bits='64' id='type-id-146'/>
    <pointer-type-def type-id='type-id-146' size-in-bits='64' id='type-id-147'/>
    <qualified-type-def type-id='type-id-2' const='yes' id='type-id-148'/>
    <pointer-type-def type-id='type-id-148' size-in-bits='64' id='type-id-33'/>
    <pointer-type-def type-id='type-id-149' size-in-bits='64' id='type-id-94'/>
    <qualified-type-def type-id='type-id-33' const='yes' id='type-id-150'/>
    <pointer-type-def type-id='type-id-150' size-in-bits='64' id='type-id-62'/>
    <qualified-type-def type-id='type-id-29' const='yes' id='type-id-151'/>
    <pointer-type-def type-id='type-id-151' size-in-bits='64' id='type-id-152'/>
    <qualified-type-def type-id='type-id-34' const='yes' id='type-id-153'/>
    <pointer-type-def type-id='type-id-153' size-in-bits='64' id='type-id-140'/>
    <qualified-type-def type-id='type-id-42' const='yes' id='type-id-154'/>
    <pointer-type-def type-id='type-id-154' size-in-bits='64' id='type-id-155'/>
    <qualified-type-def type-id='type-id-44' const='yes' id='type-id-156'/>
    <pointer-type-def type-id='type-id-156' size-in-bits='64' id='type-id-157'/>
    <qualified-type-def type-id='type-id-52' const='yes' id='type-id-158'/>
    <pointer-type-def type-id='type-id-158' size-in-bits='64' id='type-id-31'/>
    <qualified-type-def type-id='type-id-58' const='yes' id='type-id-159'/>
    <pointer-type-def type-id='type-id-159' size-in-bits='64' id='type-id-25'/>
    <qualified-type-def type-id='type-id-61' const='yes' id='type-id-160'/>
    <pointer-type-def type-id='type-id-160' size-in-bits='64' id='type-id-66'/>
    <qualified-type-def type-id='type-id-64' const='yes' id='type-id-161'/>
    <pointer-type-def type-id='type-id-161' size-in-bits='64' id='type-id-162'/>
    <qualified-type-def type-id='type-id-78' const='yes' id='type-id-163'/>
    <pointer-type-def type-id='type-id-163' size-in-bits='64' id='type-id-104'/>
    <qualified-type-def type-id='type-id-105' const='yes' id='type-id-164'/>
    <pointer-type-def type-id='type-id-164' size-in-bits='64' id='type-id-165'/>
    <qualified-type-def type-id='type-id-110' const='yes' id='type-id-166'/>
    <pointer-type-def type-id='type-id-166' size-in-bits='64' id='type-id-167'/>
    <qualified-type-def type-id='type-id-112' const='yes' id='type-id-168'/>
    <pointer-type-def type-id='type-id-168' size-in-bits='64' id='type-id-109'/>
    <pointer-type-def type-id='type-id-22' size-in-bits='64' id='type-id-169'/>
    <pointer-type-def type-id='type-id-27' size-in-bits='64' id='type-id-170'/>
    <pointer-type-def type-id='type-id-170' size-in-bits='64' id='type-id-171'/>
    <pointer-type-def type-id='type-id-132' size-in-bits='64' id='type-id-172'/>
    <pointer-type-def type-id='type-id-134' size-in-bits='64' id='type-id-173'/>
    <pointer-type-def type-id='type-id-136' size-in-bits='64' id='type-id-174'/>
    <pointer-type-def type-id='type-id-47' size-in-bits='64' id='type-id-175'/>
    <pointer-type-def type-id='type-id-49' size-in-bits='64' id='type-id-176'/>
    <pointer-type-def type-id='type-id-57' size-in-bits='64' id='type-id-177'/>
    <pointer-type-def type-id='type-id-23' size-in-bits='64' id='type-id-178'/>
    <pointer-type-def type-id='type-id-63' size-in-bits='64' id='type-id-179'/>
    <pointer-type-def type-id='type-id-50' size-in-bits='64' id='type-id-180'/>
    <pointer-type-def type-id='type-id-69' size-in-bits='64' id='type-id-181'/>
    <pointer-type-def type-id='type-id-181' size-in-bits='64' id='type-id-182'/>
    <pointer-type-def type-id='type-id-71' size-in-bits='64' id='type-id-183'/>
    <pointer-type-def type-id='type-id-183' size-in-bits='64' id='type-id-184'/>
    <pointer-type-def type-id='type-id-72' size-in-bits='64' id='type-id-185'/>
    <pointer-type-def type-id='type-id-73' size-in-bits='64' id='type-id-186'/>
    <pointer-type-def type-id='type-id-75' size-in-bits='64' id='type-id-187'/>
    <pointer-type-def type-id='type-id-76' size-in-bits='64' id='type-id-188'/>
    <pointer-type-def type-id='type-id-188' size-in-bits='64' id='type-id-189'/>
    <pointer-type-def type-id='type-id-77' size-in-bits='64' id='type-id-190'/>
    <pointer-type-def type-id='type-id-103' size-in-bits='64' id='type-id-70'/>
    <pointer-type-def type-id='type-id-70' size-in-bits='64' id='type-id-191'/>
    <pointer-type-def type-id='type-id-107' size-in-bits='64' id='type-id-192'/>
    <pointer-type-def type-id='type-id-108' size-in-bits='64' id='type-id-193'/>
    <pointer-type-def type-id='type-id-193' size-in-bits='64' id='type-id-194'/>
    <pointer-type-def type-id='type-id-195' size-in-bits='64' id='type-id-106'/>
    <pointer-type-def type-id='type-id-196' size-in-bits='64' id='type-id-102'/>
    <pointer-type-def type-id='type-id-197' size-in-bits='64' id='type-id-35'/>
    <pointer-type-def type-id='type-id-198' size-in-bits='64' id='type-id-79'/>
    <pointer-type-def type-id='type-id-199' size-in-bits='64' id='type-id-113'/>
    <pointer-type-def type-id='type-id-200' size-in-bits='64' id='type-id-41'/>
    <pointer-type-def type-id='type-id-201' size-in-bits='64' id='type-id-39'/>
    <pointer-type-def type-id='type-id-202' size-in-bits='64' id='type-id-38'/>
    <pointer-type-def type-id='type-id-203' size-in-bits='64' id='type-id-40'/>
    <pointer-type-def type-id='type-id-204' size-in-bits='64' id='type-id-37'/>
    <pointer-type-def type-id='type-id-205' size-in-bits='64' id='type-id-68'/>
    <pointer-type-def type-id='type-id-206' size-in-bits='64' id='type-id-83'/>
    <pointer-type-def type-id='type-id-207' size-in-bits='64' id='type-id-84'/>
    <pointer-type-def type-id='type-id-208' size-in-bits='64' id='type-id-96'/>
    <pointer-type-def type-id='type-id-209' size-in-bits='64' id='type-id-92'/>
    <pointer-type-def type-id='type-id-210' size-in-bits='64' id='type-id-91'/>
    <pointer-type-def type-id='type-id-211' size-in-bits='64' id='type-id-74'/>
    <pointer-type-def type-id='type-id-212' size-in-bits='64' id='type-id-88'/>
    <pointer-type-def type-id='type-id-213' size-in-bits='64' id='type-id-85'/>
    <pointer-type-def type-id='type-id-214' size-in-bits='64' id='type-id-86'/>
    <pointer-type-def type-id='type-id-215' size-in-bits='64' id='type-id-101'/>
    <pointer-type-def type-id='type-id-216' size-in-bits='64' id='type-id-87'/>
    <pointer-type-def type-id='type-id-217' size-in-bits='64' id='type-id-81'/>
    <pointer-type-def type-id='type-id-218' size-in-bits='64' id='type-id-90'/>
    <pointer-type-def type-id='type-id-219' size-in-bits='64' id='type-id-119'/>
    <pointer-type-def type-id='type-id-220' size-in-bits='64' id='type-id-116'/>
    <pointer-type-def type-id='type-id-221' size-in-bits='64' id='type-id-118'/>
    <pointer-type-def type-id='type-id-222' size-in-bits='64' id='type-id-115'/>
    <pointer-type-def type-id='type-id-223' size-in-bits='64' id='type-id-111'/>
    <pointer-type-def type-id='type-id-224' size-in-bits='64' id='type-id-98'/>
    <pointer-type-def type-id='type-id-225' size-in-bits='64' id='type-id-120'/>
    <pointer-type-def type-id='type-id-226' size-in-bits='64' id='type-id-100'/>
    <pointer-type-def type-id='type-id-227' size-in-bits='64' id='type-id-54'/>
    <pointer-type-def type-id='type-id-30' size-in-bits='64' id='type-id-228'/>
    <pointer-type-def type-id='type-id-24' size-in-bits='64' id='type-id-229'/>
    <pointer-type-def type-id='type-id-230' size-in-bits='64' id='type-id-36'/>
    <pointer-type-def type-id='type-id-231' size-in-bits='64' id='type-id-59'/>
    <pointer-type-def type-id='type-id-232' size-in-bits='64' id='type-id-82'/>
    <pointer-type-def type-id='type-id-233' size-in-bits='64' id='type-id-93'/>
    <pointer-type-def type-id='type-id-234' size-in-bits='64' id='type-id-89'/>
    <pointer-type-def type-id='type-id-235' size-in-bits='64' id='type-id-80'/>
    <pointer-type-def type-id='type-id-236' size-in-bits='64' id='type-id-95'/>
    <pointer-type-def type-id='type-id-237' size-in-bits='64' id='type-id-97'/>
    <pointer-type-def type-id='type-id-238' size-in-bits='64' id='type-id-114'/>
    <pointer-type-def type-id='type-id-239' size-in-bits='64' id='type-id-117'/>
    <pointer-type-def type-id='type-id-240' size-in-bits='64' id='type-id-121'/>
    <pointer-type-def type-id='type-id-241' size-in-bits='64' id='type-id-242'/>
    <pointer-type-def type-id='type-id-243' size-in-bits='64' id='type-id-53'/>
    <pointer-type-def type-id='type-id-244' size-in-bits='64' id='type-id-56'/>
    <pointer-type-def type-id='type-id-245' size-in-bits='64' id='type-id-99'/>
    <pointer-type-def type-id='type-id-246' size-in-bits='64' id='type-id-32'/>
    <class-decl name='bufferevent' is-struct='yes' visibility='default' is-declaration-only='yes' id='type-id-145'/>
    <class-decl name='event_base' is-struct='yes' visibility='default' is-declaration-only='yes' id='type-id-195'/>
    <type-decl name='variadic parameter type' id='type-id-247'/>
    <type-decl name='void' id='type-id-246'/>
    <function-decl name='dkv_abi' mangled-name='dkv_abi' visibility='default' binding='global' size-in-bits='64' elf-symbol-id='dkv_abi'>
      <parameter type-id='type-id-162' name='plugin'/>
      <parameter type-id='type-id-12' name='numbers'/>
      <parameter type-id='type-id-19' name='status'/>
      <parameter type-id='type-id-17' name='kind'/>
      <parameter type-id='type-id-16' name='type'/>
      <parameter type-id='type-id-14' name='level'/>
      <parameter type-id='type-id-15' name='mutation'/>
      <parameter type-id='type-id-18' name='role'/>
      <return type-id='type-id-20'/>
    </function-decl>
    <function-type size-in-bits='64' id='type-id-143'>
      <parameter type-id='type-id-32'/>
      <return type-id='type-id-1'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-131'>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-51'/>
      <return type-id='type-id-1'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-133'>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-33'/>
      <parameter type-id='type-id-24'/>
      <return type-id='type-id-1'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-149'>
      <parameter type-id='type-id-70'/>
      <return type-id='type-id-33'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-196'>
      <parameter type-id='type-id-33'/>
      <parameter type-id='type-id-30'/>
      <parameter type-id='type-id-180'/>
      <parameter type-id='type-id-229'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-197'>
      <parameter type-id='type-id-152'/>
      <parameter type-id='type-id-171'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-198'>
      <parameter type-id='type-id-165'/>
      <parameter type-id='type-id-191'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-199'>
      <parameter type-id='type-id-167'/>
      <parameter type-id='type-id-194'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-200'>
      <parameter type-id='type-id-170'/>
      <parameter type-id='type-id-144'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-204'>
      <parameter type-id='type-id-170'/>
      <parameter type-id='type-id-33'/>
      <parameter type-id='type-id-51'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-201'>
      <parameter type-id='type-id-170'/>
      <parameter type-id='type-id-33'/>
      <parameter type-id='type-id-33'/>
      <parameter type-id='type-id-173'/>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-202'>
      <parameter type-id='type-id-170'/>
      <parameter type-id='type-id-33'/>
      <parameter type-id='type-id-172'/>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-203'>
      <parameter type-id='type-id-170'/>
      <parameter type-id='type-id-33'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-205'>
      <parameter type-id='type-id-180'/>
      <parameter type-id='type-id-51'/>
      <parameter type-id='type-id-51'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-206'>
      <parameter type-id='type-id-181'/>
      <parameter type-id='type-id-176'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-207'>
      <parameter type-id='type-id-181'/>
      <parameter type-id='type-id-187'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-208'>
      <parameter type-id='type-id-181'/>
      <parameter type-id='type-id-192'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-209'>
      <parameter type-id='type-id-183'/>
      <parameter type-id='type-id-178'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-210'>
      <parameter type-id='type-id-183'/>
      <parameter type-id='type-id-185'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-211'>
      <parameter type-id='type-id-186'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-212'>
      <parameter type-id='type-id-188'/>
      <parameter type-id='type-id-190'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-213'>
      <parameter type-id='type-id-70'/>
      <parameter type-id='type-id-169'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-214'>
      <parameter type-id='type-id-70'/>
      <parameter type-id='type-id-177'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-215'>
      <parameter type-id='type-id-70'/>
      <parameter type-id='type-id-186'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-216'>
      <parameter type-id='type-id-70'/>
      <parameter type-id='type-id-189'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-217'>
      <parameter type-id='type-id-70'/>
      <parameter type-id='type-id-106'/>
      <parameter type-id='type-id-182'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-218'>
      <parameter type-id='type-id-70'/>
      <parameter type-id='type-id-24'/>
      <parameter type-id='type-id-184'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-225'>
      <parameter type-id='type-id-193'/>
      <return type-id='type-id-43'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-219'>
      <parameter type-id='type-id-193'/>
      <parameter type-id='type-id-146'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-220'>
      <parameter type-id='type-id-193'/>
      <parameter type-id='type-id-146'/>
      <parameter type-id='type-id-179'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-221'>
      <parameter type-id='type-id-193'/>
      <parameter type-id='type-id-167'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-222'>
      <parameter type-id='type-id-193'/>
      <parameter type-id='type-id-106'/>
      <parameter type-id='type-id-20'/>
      <parameter type-id='type-id-20'/>
      <parameter type-id='type-id-33'/>
      <parameter type-id='type-id-147'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-223'>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-157'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-224'>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-20'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-226'>
      <parameter type-id='type-id-32'/>
      <return type-id='type-id-30'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-227'>
      <parameter type-id='type-id-32'/>
      <return type-id='type-id-24'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-230'>
      <parameter type-id='type-id-170'/>
      <return type-id='type-id-246'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-231'>
      <parameter type-id='type-id-178'/>
      <parameter type-id='type-id-20'/>
      <return type-id='type-id-246'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-232'>
      <parameter type-id='type-id-181'/>
      <return type-id='type-id-246'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-233'>
      <parameter type-id='type-id-183'/>
      <return type-id='type-id-246'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-234'>
      <parameter type-id='type-id-188'/>
      <return type-id='type-id-246'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-235'>
      <parameter type-id='type-id-70'/>
      <return type-id='type-id-246'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-236'>
      <parameter type-id='type-id-70'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-246'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-237'>
      <parameter type-id='type-id-70'/>
      <parameter type-id='type-id-242'/>
      <parameter type-id='type-id-32'/>
      <return type-id='type-id-246'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-238'>
      <parameter type-id='type-id-193'/>
      <return type-id='type-id-246'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-239'>
      <parameter type-id='type-id-193'/>
      <parameter type-id='type-id-146'/>
      <parameter type-id='type-id-175'/>
      <return type-id='type-id-246'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-240'>
      <parameter type-id='type-id-193'/>
      <parameter type-id='type-id-174'/>
      <parameter type-id='type-id-32'/>
      <return type-id='type-id-246'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-241'>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-33'/>
      <parameter type-id='type-id-24'/>
      <return type-id='type-id-246'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-243'>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-20'/>
      <parameter type-id='type-id-33'/>
      <parameter is-variadic='yes'/>
      <return type-id='type-id-246'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-135'>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-20'/>
      <parameter type-id='type-id-155'/>
      <return type-id='type-id-246'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-245'>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-228'/>
      <parameter type-id='type-id-229'/>
      <return type-id='type-id-246'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-244'>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-24'/>
      <return type-id='type-id-246'/>
    </function-type>
  </abi-instr>
</abi-corpus>
