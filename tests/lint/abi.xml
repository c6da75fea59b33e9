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
    <array-type-def dimensions='1' type-id='type-id-2' size-in-bits='2016' id='type-id-6'>
      <subrange length='252' type-id='type-id-4' id='type-id-7'/>
    </array-type-def>
    <array-type-def dimensions='1' type-id='type-id-2' size-in-bits='2048' id='type-id-8'>
      <subrange length='256' type-id='type-id-4' id='type-id-9'/>
    </array-type-def>
    <enum-decl name='dkv_abi_numbers' id='type-id-10'>
      <underlying-type type-id='type-id-11'/>
    </enum-decl>
    <enum-decl name='dkv_log_level' id='type-id-12'>
      <underlying-type type-id='type-id-11'/>
      <enumerator name='DKV_LOG_DEBUG' value='0'/>
      <enumerator name='DKV_LOG_INFO' value='1'/>
      <enumerator name='DKV_LOG_WARNING' value='2'/>
      <enumerator name='DKV_LOG_ERROR' value='3'/>
    </enum-decl>
    <enum-decl name='dkv_mutation_kind' id='type-id-13'>
      <underlying-type type-id='type-id-11'/>
      <enumerator name='DKV_PUT' value='1'/>
      <enumerator name='DKV_DELETE' value='2'/>
    </enum-decl>
    <enum-decl name='dkv_option_type' id='type-id-14'>
      <underlying-type type-id='type-id-11'/>
      <enumerator name='DKV_OPTION_STRING' value='1'/>
      <enumerator name='DKV_OPTION_BOOL' value='2'/>
      <enumerator name='DKV_OPTION_INT' value='3'/>
      <enumerator name='DKV_OPTION_SIZE' value='4'/>
      <enumerator name='DKV_OPTION_DURATION' value='5'/>
      <enumerator name='DKV_OPTION_CHOICE' value='6'/>
    </enum-decl>
    <enum-decl name='dkv_plugin_kind' id='type-id-15'>
      <underlying-type type-id='type-id-11'/>
      <enumerator name='DKV_PLUGIN_STORAGE' value='1'/>
      <enumerator name='DKV_PLUGIN_TRANSPORT' value='2'/>
    </enum-decl>
    <enum-decl name='dkv_role' id='type-id-16'>
      <underlying-type type-id='type-id-11'/>
      <enumerator name='DKV_ROLE_PEER_CLIENT' value='1'/>
      <enumerator name='DKV_ROLE_PEER_SERVER' value='2'/>
      <enumerator name='DKV_ROLE_HTTP_CLIENT' value='3'/>
      <enumerator name='DKV_ROLE_HTTP_SERVER' value='4'/>
      <enumerator name='DKV_ROLE_GRPC_SERVER' value='5'/>
    </enum-decl>
    <enum-decl name='dkv_status_code' id='type-id-17'>
      <underlying-type type-id='type-id-11'/>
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
    <type-decl name='int' size-in-bits='32' id='type-id-18'/>
    <type-decl name='long int' size-in-bits='64' id='type-id-19'/>
    <class-decl name='dkv_apply' size-in-bits='512' is-struct='yes' visibility='default' id='type-id-20'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='op' type-id='type-id-21' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='index' type-id='type-id-22' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='mutations' type-id='type-id-23' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='count' type-id='type-id-24' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_error' size-in-bits='2048' is-struct='yes' visibility='default' id='type-id-25'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='status' type-id='type-id-26' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='text' type-id='type-id-6' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_get' size-in-bits='512' is-struct='yes' visibility='default' id='type-id-27'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='read' type-id='type-id-28' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='key' type-id='type-id-29' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_host' size-in-bits='384' is-struct='yes' visibility='default' id='type-id-30'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='size' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='reserved' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='ctx' type-id='type-id-32' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='log' type-id='type-id-33' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='now_ms' type-id='type-id-34' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='is_stopping' type-id='type-id-35' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='before_commit' type-id='type-id-36' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_index' size-in-bits='384' is-struct='yes' visibility='default' id='type-id-37'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='op' type-id='type-id-21' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='index' type-id='type-id-22' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_mutation' size-in-bits='384' is-struct='yes' visibility='default' id='type-id-38'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='kind' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='reserved' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='revision' type-id='type-id-22' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='key' type-id='type-id-29' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='value' type-id='type-id-29' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_op' size-in-bits='320' is-struct='yes' visibility='default' id='type-id-21'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='done' type-id='type-id-39' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='deadline_ms' type-id='type-id-22' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='plugin' type-id='type-id-40' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='reserved' type-id='type-id-32' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_option' size-in-bits='512' is-struct='yes' visibility='default' id='type-id-41'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='name' type-id='type-id-42' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='type' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='96'>
        <var-decl name='flags' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='offset' type-id='type-id-24' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='fallback' type-id='type-id-42' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='min' type-id='type-id-43' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='max' type-id='type-id-43' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='choices' type-id='type-id-44' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='help' type-id='type-id-42' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_peer' size-in-bits='3072' is-struct='yes' visibility='default' id='type-id-45'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='flags' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='name' type-id='type-id-8' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='2080'>
        <var-decl name='detail' type-id='type-id-3' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_plugin' size-in-bits='832' is-struct='yes' visibility='default' id='type-id-46'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='magic' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='abi_major' type-id='type-id-47' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='48'>
        <var-decl name='abi_minor' type-id='type-id-47' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='name' type-id='type-id-42' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='version' type-id='type-id-42' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='size' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='224'>
        <var-decl name='kind' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='flags' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='288'>
        <var-decl name='libevent' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='summary' type-id='type-id-42' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='options' type-id='type-id-48' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='options_size' type-id='type-id-24' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='512'>
        <var-decl name='ops' type-id='type-id-49' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='576'>
        <var-decl name='reserved' type-id='type-id-50' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_read' size-in-bits='384' is-struct='yes' visibility='default' id='type-id-28'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='op' type-id='type-id-21' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='emit' type-id='type-id-51' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_reader' size-in-bits='192' is-struct='yes' visibility='default' id='type-id-52'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='store' type-id='type-id-53' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='reserved' type-id='type-id-40' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_restore' size-in-bits='192' is-struct='yes' visibility='default' id='type-id-54'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='store' type-id='type-id-53' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='reserved' type-id='type-id-40' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_restore_write' size-in-bits='448' is-struct='yes' visibility='default' id='type-id-55'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='op' type-id='type-id-21' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='puts' type-id='type-id-23' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='count' type-id='type-id-24' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_scan' size-in-bits='704' is-struct='yes' visibility='default' id='type-id-56'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='read' type-id='type-id-28' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='prefix' type-id='type-id-29' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='512'>
        <var-decl name='after' type-id='type-id-29' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='640'>
        <var-decl name='limit' type-id='type-id-22' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_slice' size-in-bits='128' is-struct='yes' visibility='default' id='type-id-29'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='data' type-id='type-id-32' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='len' type-id='type-id-24' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_snapshot' size-in-bits='256' is-struct='yes' visibility='default' id='type-id-57'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='store' type-id='type-id-53' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='index' type-id='type-id-22' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='reserved' type-id='type-id-40' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_snapshot_read' size-in-bits='512' is-struct='yes' visibility='default' id='type-id-58'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='read' type-id='type-id-28' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='bytes_max' type-id='type-id-24' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='end' type-id='type-id-1' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_storage_ops' size-in-bits='1472' is-struct='yes' visibility='default' id='type-id-59'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='size' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='reserved' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='open' type-id='type-id-60' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='close' type-id='type-id-61' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='reader_open' type-id='type-id-62' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='reader_close' type-id='type-id-63' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='get' type-id='type-id-64' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='scan' type-id='type-id-65' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='apply' type-id='type-id-66' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='512'>
        <var-decl name='applied' type-id='type-id-67' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='576'>
        <var-decl name='sync' type-id='type-id-67' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='640'>
        <var-decl name='snapshot_open' type-id='type-id-68' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='704'>
        <var-decl name='snapshot_read' type-id='type-id-69' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='768'>
        <var-decl name='snapshot_close' type-id='type-id-70' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='832'>
        <var-decl name='restore_open' type-id='type-id-71' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='896'>
        <var-decl name='restore_write' type-id='type-id-72' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='960'>
        <var-decl name='restore_commit' type-id='type-id-73' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1024'>
        <var-decl name='restore_abort' type-id='type-id-74' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1088'>
        <var-decl name='full' type-id='type-id-75' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1152'>
        <var-decl name='explain' type-id='type-id-76' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1216'>
        <var-decl name='summary' type-id='type-id-77' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1280'>
        <var-decl name='stats' type-id='type-id-78' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1344'>
        <var-decl name='check' type-id='type-id-79' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='1408'>
        <var-decl name='limits' type-id='type-id-80' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_store' size-in-bits='512' is-struct='yes' visibility='default' id='type-id-81'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='ops' type-id='type-id-82' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='host' type-id='type-id-83' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='caps' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='160'>
        <var-decl name='key_max' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='value_max' type-id='type-id-22' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='reserved' type-id='type-id-50' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_store_args' size-in-bits='448' is-struct='yes' visibility='default' id='type-id-84'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='size' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='flags' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='host' type-id='type-id-83' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='options' type-id='type-id-32' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='inner' type-id='type-id-53' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='home' type-id='type-id-85' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='cluster' type-id='type-id-42' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='node' type-id='type-id-42' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_summary' size-in-bits='576' is-struct='yes' visibility='default' id='type-id-86'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='op' type-id='type-id-21' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='prefix' type-id='type-id-29' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='count' type-id='type-id-22' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='512'>
        <var-decl name='revision' type-id='type-id-22' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_transport' size-in-bits='448' is-struct='yes' visibility='default' id='type-id-87'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='ops' type-id='type-id-88' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='host' type-id='type-id-83' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='caps' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='160'>
        <var-decl name='reserved0' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='reserved' type-id='type-id-50' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_transport_args' size-in-bits='320' is-struct='yes' visibility='default' id='type-id-89'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='size' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='uses' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='host' type-id='type-id-83' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='options' type-id='type-id-32' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='cluster' type-id='type-id-42' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='node' type-id='type-id-42' visibility='default'/>
      </data-member>
    </class-decl>
    <class-decl name='dkv_transport_ops' size-in-bits='640' is-struct='yes' visibility='default' id='type-id-90'>
      <data-member access='public' layout-offset-in-bits='0'>
        <var-decl name='size' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='32'>
        <var-decl name='reserved' type-id='type-id-31' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='64'>
        <var-decl name='open' type-id='type-id-91' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='128'>
        <var-decl name='close' type-id='type-id-92' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='192'>
        <var-decl name='wrap' type-id='type-id-93' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='256'>
        <var-decl name='peer' type-id='type-id-94' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='320'>
        <var-decl name='explain' type-id='type-id-95' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='384'>
        <var-decl name='reload' type-id='type-id-96' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='448'>
        <var-decl name='flush' type-id='type-id-97' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='512'>
        <var-decl name='end' type-id='type-id-97' visibility='default'/>
      </data-member>
      <data-member access='public' layout-offset-in-bits='576'>
        <var-decl name='expires' type-id='type-id-98' visibility='default'/>
      </data-member>
    </class-decl>
    <typedef-decl name='__int32_t' type-id='type-id-18' id='type-id-99'/>
    <typedef-decl name='__int64_t' type-id='type-id-19' id='type-id-100'/>
    <typedef-decl name='__uint16_t' type-id='type-id-101' id='type-id-102'/>
    <typedef-decl name='__uint32_t' type-id='type-id-103' id='type-id-104'/>
    <typedef-decl name='__uint64_t' type-id='type-id-4' id='type-id-105'/>
    <typedef-decl name='int32_t' type-id='type-id-99' id='type-id-26'/>
    <typedef-decl name='int64_t' type-id='type-id-100' id='type-id-43'/>
    <typedef-decl name='size_t' type-id='type-id-4' id='type-id-24'/>
    <typedef-decl name='uint16_t' type-id='type-id-102' id='type-id-47'/>
    <typedef-decl name='uint32_t' type-id='type-id-104' id='type-id-31'/>
    <typedef-decl name='uint64_t' type-id='type-id-105' id='type-id-22'/>
    <union-decl name='__anonymous_union__' size-in-bits='64' is-anonymous='yes' visibility='default' id='type-id-49'>
      <data-member access='public'>
        <var-decl name='storage' type-id='type-id-82' visibility='default'/>
      </data-member>
      <data-member access='public'>
        <var-decl name='transport' type-id='type-id-88' visibility='default'/>
      </data-member>
    </union-decl>
    <type-decl name='unnamed-enum-underlying-type-32' is-anonymous='yes' size-in-bits='32' alignment-in-bits='32' id='type-id-11'/>
    <type-decl name='unsigned int' size-in-bits='32' id='type-id-103'/>
    <type-decl name='unsigned long int' size-in-bits='64' id='type-id-4'/>
    <type-decl name='unsigned short int' size-in-bits='16' id='type-id-101'/>
    <array-type-def dimensions='1' type-id='type-id-32' size-in-bits='128' id='type-id-40'>
      <subrange length='2' type-id='type-id-4' id='type-id-106'/>
    </array-type-def>
    <array-type-def dimensions='1' type-id='type-id-32' size-in-bits='256' id='type-id-50'>
      <subrange length='4' type-id='type-id-4' id='type-id-107'/>
    </array-type-def>
    <pointer-type-def type-id='type-id-108' size-in-bits='64' id='type-id-35'/>
    <pointer-type-def type-id='type-id-109' size-in-bits='64' id='type-id-110'/>
    <pointer-type-def type-id='type-id-110' size-in-bits='64' id='type-id-111'/>
    <qualified-type-def type-id='type-id-2' const='yes' id='type-id-112'/>
    <pointer-type-def type-id='type-id-112' size-in-bits='64' id='type-id-42'/>
    <pointer-type-def type-id='type-id-113' size-in-bits='64' id='type-id-75'/>
    <qualified-type-def type-id='type-id-42' const='yes' id='type-id-114'/>
    <pointer-type-def type-id='type-id-114' size-in-bits='64' id='type-id-44'/>
    <qualified-type-def type-id='type-id-30' const='yes' id='type-id-115'/>
    <pointer-type-def type-id='type-id-115' size-in-bits='64' id='type-id-83'/>
    <qualified-type-def type-id='type-id-38' const='yes' id='type-id-116'/>
    <pointer-type-def type-id='type-id-116' size-in-bits='64' id='type-id-23'/>
    <qualified-type-def type-id='type-id-41' const='yes' id='type-id-117'/>
    <pointer-type-def type-id='type-id-117' size-in-bits='64' id='type-id-48'/>
    <qualified-type-def type-id='type-id-46' const='yes' id='type-id-118'/>
    <pointer-type-def type-id='type-id-118' size-in-bits='64' id='type-id-119'/>
    <qualified-type-def type-id='type-id-59' const='yes' id='type-id-120'/>
    <pointer-type-def type-id='type-id-120' size-in-bits='64' id='type-id-82'/>
    <qualified-type-def type-id='type-id-84' const='yes' id='type-id-121'/>
    <pointer-type-def type-id='type-id-121' size-in-bits='64' id='type-id-122'/>
    <qualified-type-def type-id='type-id-89' const='yes' id='type-id-123'/>
    <pointer-type-def type-id='type-id-123' size-in-bits='64' id='type-id-124'/>
    <qualified-type-def type-id='type-id-90' const='yes' id='type-id-125'/>
    <pointer-type-def type-id='type-id-125' size-in-bits='64' id='type-id-88'/>
    <pointer-type-def type-id='type-id-20' size-in-bits='64' id='type-id-126'/>
    <pointer-type-def type-id='type-id-25' size-in-bits='64' id='type-id-127'/>
    <pointer-type-def type-id='type-id-27' size-in-bits='64' id='type-id-128'/>
    <pointer-type-def type-id='type-id-37' size-in-bits='64' id='type-id-129'/>
    <pointer-type-def type-id='type-id-21' size-in-bits='64' id='type-id-130'/>
    <pointer-type-def type-id='type-id-45' size-in-bits='64' id='type-id-131'/>
    <pointer-type-def type-id='type-id-28' size-in-bits='64' id='type-id-132'/>
    <pointer-type-def type-id='type-id-52' size-in-bits='64' id='type-id-133'/>
    <pointer-type-def type-id='type-id-133' size-in-bits='64' id='type-id-134'/>
    <pointer-type-def type-id='type-id-54' size-in-bits='64' id='type-id-135'/>
    <pointer-type-def type-id='type-id-135' size-in-bits='64' id='type-id-136'/>
    <pointer-type-def type-id='type-id-55' size-in-bits='64' id='type-id-137'/>
    <pointer-type-def type-id='type-id-56' size-in-bits='64' id='type-id-138'/>
    <pointer-type-def type-id='type-id-57' size-in-bits='64' id='type-id-139'/>
    <pointer-type-def type-id='type-id-139' size-in-bits='64' id='type-id-140'/>
    <pointer-type-def type-id='type-id-58' size-in-bits='64' id='type-id-141'/>
    <pointer-type-def type-id='type-id-81' size-in-bits='64' id='type-id-53'/>
    <pointer-type-def type-id='type-id-53' size-in-bits='64' id='type-id-142'/>
    <pointer-type-def type-id='type-id-86' size-in-bits='64' id='type-id-143'/>
    <pointer-type-def type-id='type-id-87' size-in-bits='64' id='type-id-144'/>
    <pointer-type-def type-id='type-id-144' size-in-bits='64' id='type-id-145'/>
    <pointer-type-def type-id='type-id-146' size-in-bits='64' id='type-id-85'/>
    <pointer-type-def type-id='type-id-147' size-in-bits='64' id='type-id-60'/>
    <pointer-type-def type-id='type-id-148' size-in-bits='64' id='type-id-91'/>
    <pointer-type-def type-id='type-id-149' size-in-bits='64' id='type-id-51'/>
    <pointer-type-def type-id='type-id-150' size-in-bits='64' id='type-id-64'/>
    <pointer-type-def type-id='type-id-151' size-in-bits='64' id='type-id-65'/>
    <pointer-type-def type-id='type-id-152' size-in-bits='64' id='type-id-77'/>
    <pointer-type-def type-id='type-id-153' size-in-bits='64' id='type-id-73'/>
    <pointer-type-def type-id='type-id-154' size-in-bits='64' id='type-id-72'/>
    <pointer-type-def type-id='type-id-155' size-in-bits='64' id='type-id-69'/>
    <pointer-type-def type-id='type-id-156' size-in-bits='64' id='type-id-66'/>
    <pointer-type-def type-id='type-id-157' size-in-bits='64' id='type-id-67'/>
    <pointer-type-def type-id='type-id-158' size-in-bits='64' id='type-id-68'/>
    <pointer-type-def type-id='type-id-159' size-in-bits='64' id='type-id-62'/>
    <pointer-type-def type-id='type-id-160' size-in-bits='64' id='type-id-71'/>
    <pointer-type-def type-id='type-id-161' size-in-bits='64' id='type-id-97'/>
    <pointer-type-def type-id='type-id-162' size-in-bits='64' id='type-id-94'/>
    <pointer-type-def type-id='type-id-163' size-in-bits='64' id='type-id-96'/>
    <pointer-type-def type-id='type-id-164' size-in-bits='64' id='type-id-93'/>
    <pointer-type-def type-id='type-id-165' size-in-bits='64' id='type-id-79'/>
    <pointer-type-def type-id='type-id-166' size-in-bits='64' id='type-id-98'/>
    <pointer-type-def type-id='type-id-167' size-in-bits='64' id='type-id-34'/>
    <pointer-type-def type-id='type-id-31' size-in-bits='64' id='type-id-168'/>
    <pointer-type-def type-id='type-id-22' size-in-bits='64' id='type-id-169'/>
    <pointer-type-def type-id='type-id-170' size-in-bits='64' id='type-id-39'/>
    <pointer-type-def type-id='type-id-171' size-in-bits='64' id='type-id-63'/>
    <pointer-type-def type-id='type-id-172' size-in-bits='64' id='type-id-74'/>
    <pointer-type-def type-id='type-id-173' size-in-bits='64' id='type-id-70'/>
    <pointer-type-def type-id='type-id-174' size-in-bits='64' id='type-id-61'/>
    <pointer-type-def type-id='type-id-175' size-in-bits='64' id='type-id-76'/>
    <pointer-type-def type-id='type-id-176' size-in-bits='64' id='type-id-78'/>
    <pointer-type-def type-id='type-id-177' size-in-bits='64' id='type-id-92'/>
    <pointer-type-def type-id='type-id-178' size-in-bits='64' id='type-id-95'/>
    <pointer-type-def type-id='type-id-179' size-in-bits='64' id='type-id-180'/>
    <pointer-type-def type-id='type-id-181' size-in-bits='64' id='type-id-33'/>
    <pointer-type-def type-id='type-id-182' size-in-bits='64' id='type-id-36'/>
    <pointer-type-def type-id='type-id-183' size-in-bits='64' id='type-id-80'/>
    <pointer-type-def type-id='type-id-184' size-in-bits='64' id='type-id-32'/>
    <class-decl name='bufferevent' is-struct='yes' visibility='default' is-declaration-only='yes' id='type-id-109'/>
    <class-decl name='event_base' is-struct='yes' visibility='default' is-declaration-only='yes' id='type-id-146'/>
    <type-decl name='variadic parameter type' id='type-id-185'/>
    <type-decl name='void' id='type-id-184'/>
    <function-decl name='dkv_abi' mangled-name='dkv_abi' visibility='default' binding='global' size-in-bits='64' elf-symbol-id='dkv_abi'>
      <parameter type-id='type-id-119' name='plugin'/>
      <parameter type-id='type-id-10' name='numbers'/>
      <parameter type-id='type-id-17' name='status'/>
      <parameter type-id='type-id-15' name='kind'/>
      <parameter type-id='type-id-14' name='type'/>
      <parameter type-id='type-id-12' name='level'/>
      <parameter type-id='type-id-13' name='mutation'/>
      <parameter type-id='type-id-16' name='role'/>
      <return type-id='type-id-18'/>
    </function-decl>
    <function-type size-in-bits='64' id='type-id-108'>
      <parameter type-id='type-id-32'/>
      <return type-id='type-id-1'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-113'>
      <parameter type-id='type-id-53'/>
      <return type-id='type-id-42'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-147'>
      <parameter type-id='type-id-122'/>
      <parameter type-id='type-id-142'/>
      <parameter type-id='type-id-127'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-148'>
      <parameter type-id='type-id-124'/>
      <parameter type-id='type-id-145'/>
      <parameter type-id='type-id-127'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-149'>
      <parameter type-id='type-id-132'/>
      <parameter type-id='type-id-29'/>
      <parameter type-id='type-id-29'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-150'>
      <parameter type-id='type-id-133'/>
      <parameter type-id='type-id-128'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-151'>
      <parameter type-id='type-id-133'/>
      <parameter type-id='type-id-138'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-152'>
      <parameter type-id='type-id-133'/>
      <parameter type-id='type-id-143'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-153'>
      <parameter type-id='type-id-135'/>
      <parameter type-id='type-id-130'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-154'>
      <parameter type-id='type-id-135'/>
      <parameter type-id='type-id-137'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-155'>
      <parameter type-id='type-id-139'/>
      <parameter type-id='type-id-141'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-156'>
      <parameter type-id='type-id-53'/>
      <parameter type-id='type-id-126'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-157'>
      <parameter type-id='type-id-53'/>
      <parameter type-id='type-id-129'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-158'>
      <parameter type-id='type-id-53'/>
      <parameter type-id='type-id-140'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-159'>
      <parameter type-id='type-id-53'/>
      <parameter type-id='type-id-85'/>
      <parameter type-id='type-id-134'/>
      <parameter type-id='type-id-127'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-160'>
      <parameter type-id='type-id-53'/>
      <parameter type-id='type-id-22'/>
      <parameter type-id='type-id-136'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-166'>
      <parameter type-id='type-id-144'/>
      <return type-id='type-id-43'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-161'>
      <parameter type-id='type-id-144'/>
      <parameter type-id='type-id-110'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-162'>
      <parameter type-id='type-id-144'/>
      <parameter type-id='type-id-110'/>
      <parameter type-id='type-id-131'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-163'>
      <parameter type-id='type-id-144'/>
      <parameter type-id='type-id-124'/>
      <parameter type-id='type-id-127'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-164'>
      <parameter type-id='type-id-144'/>
      <parameter type-id='type-id-85'/>
      <parameter type-id='type-id-18'/>
      <parameter type-id='type-id-18'/>
      <parameter type-id='type-id-42'/>
      <parameter type-id='type-id-111'/>
      <parameter type-id='type-id-127'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-165'>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-127'/>
      <return type-id='type-id-18'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-167'>
      <parameter type-id='type-id-32'/>
      <return type-id='type-id-22'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-170'>
      <parameter type-id='type-id-130'/>
      <parameter type-id='type-id-18'/>
      <return type-id='type-id-184'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-171'>
      <parameter type-id='type-id-133'/>
      <return type-id='type-id-184'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-172'>
      <parameter type-id='type-id-135'/>
      <return type-id='type-id-184'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-173'>
      <parameter type-id='type-id-139'/>
      <return type-id='type-id-184'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-174'>
      <parameter type-id='type-id-53'/>
      <return type-id='type-id-184'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-175'>
      <parameter type-id='type-id-53'/>
      <parameter type-id='type-id-127'/>
      <return type-id='type-id-184'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-176'>
      <parameter type-id='type-id-53'/>
      <parameter type-id='type-id-180'/>
      <parameter type-id='type-id-32'/>
      <return type-id='type-id-184'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-177'>
      <parameter type-id='type-id-144'/>
      <return type-id='type-id-184'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-178'>
      <parameter type-id='type-id-144'/>
      <parameter type-id='type-id-110'/>
      <parameter type-id='type-id-127'/>
      <return type-id='type-id-184'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-179'>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-42'/>
      <parameter type-id='type-id-22'/>
      <return type-id='type-id-184'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-181'>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-18'/>
      <parameter type-id='type-id-42'/>
      <parameter is-variadic='yes'/>
      <return type-id='type-id-184'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-183'>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-168'/>
      <parameter type-id='type-id-169'/>
      <return type-id='type-id-184'/>
    </function-type>
    <function-type size-in-bits='64' id='type-id-182'>
      <parameter type-id='type-id-32'/>
      <parameter type-id='type-id-22'/>
      <return type-id='type-id-184'/>
    </function-type>
  </abi-instr>
</abi-corpus>
