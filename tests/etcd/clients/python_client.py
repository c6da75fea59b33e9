"""Uses python3-etcd3 on three endpoints, and prints a verdict for each case. python.sh runs this."""
import io
import os
import sys
import threading
import traceback

import etcd3

PATIENCE = 120


def connect(endpoint):
    host, port = endpoint.rsplit(':', 1)
    return etcd3.client(host, int(port), timeout=PATIENCE)


def equal(wanted, got):
    assert wanted == got, f'wanted {wanted!r}, got {got!r}'


def raises(error, call, *arguments):
    try:
        call(*arguments)
    except error:
        return
    raise AssertionError(f'no {error.__name__}')


def keys_of(records):
    return [meta.key for _, meta in records]


def case_put_get_and_delete(a, b, c):
    revision = a.put('plain', b'\0\xff').header.revision
    value, meta = b.get('plain')
    equal((b'\0\xff', revision, revision, 1), (value, meta.create_revision, meta.mod_revision, meta.version))
    equal(b'\0\xff', c.put('plain', 'new', prev_kv=True).prev_kv.value)
    equal([True, False], [b.delete('plain'), b.delete('plain')])
    equal((None, None), a.get('plain'))


def case_a_value_of_one_megabyte(a, b, c):
    value = bytes(range(256)) * 4096
    a.put('large', value)
    assert b.get('large')[0] == value


def case_ranges_and_their_order(a, b, c):
    for key in 'bca':
        a.put('range/' + key, key)
    equal([b'range/a', b'range/b', b'range/c'], keys_of(b.get_prefix('range/')))
    equal([b'range/a', b'range/c', b'range/b'],
          keys_of(b.get_prefix('range/', sort_order='descend', sort_target='mod')))
    equal([b'range/b'], keys_of(c.get_range('range/b', 'range/c')))
    equal(3, c.delete_prefix('range/').deleted)


def case_compare_and_swap(a, b, c):
    equal([True, False], [a.put_if_not_exists('swap', '1'), b.put_if_not_exists('swap', '2')])
    equal([False, True], [c.replace('swap', '2', '3'), c.replace('swap', '1', '4')])
    equal(b'4', a.get('swap')[0])


def case_a_transaction_inside_another(a, b, c):
    txn = a.transactions
    inner = txn.txn([txn.version('inner') > 0], [txn.put('inner', 'first')], [txn.put('inner', 'second')])
    succeeded, _ = a.transaction([txn.create('outer') == 0], [txn.put('outer', '1'), inner], [])
    value, meta = b.get('inner')
    equal((True, b'second', b.get('outer')[1].mod_revision), (succeeded, value, meta.mod_revision))


def case_a_watch_gets_puts_and_deletions(a, b, c):
    events, cancel = c.watch_prefix('watched/')
    a.put('watched/a', '1')
    a.put('watchee', '2')
    b.delete('watched/a')
    equal([('PutEvent', b'watched/a', b'1'), ('DeleteEvent', b'watched/a', b'')],
          [(type(event).__name__, event.key, event.value) for event in (next(events), next(events))])
    cancel()
    equal([], list(events))


def case_leases(a, b, c):
    lease = a.lease(1000, lease_id=4711)
    b.put('leased', '1', lease=lease)
    equal(4711, c.get('leased')[1].lease_id)
    equal((1000, [b'leased']), (lease.granted_ttl, list(lease.keys)))
    equal([1000], [answer.TTL for answer in lease.refresh()])
    raises(etcd3.exceptions.PreconditionFailedError, b.lease, 1000, 4711)
    lease.revoke()
    equal(((None, None), -1), (c.get('leased'), lease.remaining_ttl))


def case_a_lock_has_one_holder(a, b, c):
    first, second = a.lock('door', ttl=1000), b.lock('door', ttl=1000)
    assert first.acquire(timeout=0)
    equal((True, False), (first.is_acquired(), second.acquire(timeout=0)))
    assert first.release()
    assert second.acquire(timeout=0)


def case_three_clients_lose_no_increment(a, b, c):
    def add_ten(client):
        for _ in range(10):
            while not client.replace('counter', old := client.get('counter')[0], str(int(old) + 1)):
                pass

    a.put('counter', '0')
    threads = [threading.Thread(target=add_ten, args=[client]) for client in (a, b, c)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    equal(b'30', a.get('counter')[0])


def case_a_watch_before_a_compaction_fails(a, b, c):
    old = a.put('compacted', '1').header.revision
    new = a.put('compacted', '2').header.revision
    a.compact(new)
    raises(etcd3.exceptions.RevisionCompactedError, lambda: next(a.watch('compacted', start_revision=old)[0]))


def case_members_status_and_maintenance(a, b, c):
    equal({f'n{i}': ['http://' + sys.argv[i]] for i in (1, 2, 3)},
          {member.name: list(member.client_urls) for member in a.members})
    status = b.status()
    assert status.version.startswith('3.7.') and status.db_size > 0 and status.leader.name in ('n1', 'n2', 'n3')
    equal([], list(c.list_alarms()))
    c.defragment()


def case_a_snapshot_has_the_data(a, b, c):
    a.put('saved', 'a value for the snapshot')
    file = io.BytesIO()
    a.snapshot(file)
    assert b'a value for the snapshot' in file.getvalue()


def main():
    clients = [connect(endpoint) for endpoint in sys.argv[1:]]
    failed = False
    for name, case in globals().items():
        if not name.startswith('case_'):
            continue
        verdict = 'ok'
        try:
            case(*clients)
        except Exception:
            traceback.print_exc()
            verdict, failed = 'not_ok', True
        print(verdict, name[len('case_'):].replace('_', ' '), flush=True)
    return failed


if __name__ == '__main__':
    # At a normal exit, gRPC's destructors may wait forever for the lock of a daemon thread.
    os._exit(int(main()))
