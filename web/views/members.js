// Membership changes, each after a question that says what will happen.
import * as api from '../lib/api.js';
import { ask } from '../lib/dialog.js';
import {
  button, field, h, heading, input, notice, patch, rowActions, select, table,
} from '../lib/dom.js';
import { plural } from '../lib/format.js';
import { monitor, observe } from '../lib/monitor.js';
import { isAdmin } from '../lib/session.js';
import { isOkVoter, isVoter, judge } from '../lib/verdict.js';
import { memberTable } from './member_table.js';

/** @typedef {ReturnType<typeof judge> & {self: string}} Report */

/** @param {string} name */
const pathOf = name => `cluster/members/${encodeURIComponent(name)}`;

/** @param {string} path @param {object} [body] */
const post = (path, body) => api.json(path, { method: 'POST', body });

/** @param {Question} question @param {string} done */
const change = (question, done) => ask({ ...question, done });

/** @param {Report} report @param {number} more voters @param {number} moreUp of them ok */
function quorumAfter(report, more, moreUp) {
  const voters = report.voters + more;
  const spare = report.ok + moreUp - Math.floor(voters / 2) - 1;
  const text = `The cluster will have ${plural(voters, 'voter')}, `;
  if (spare < 0) return notice('bad', `${text}too few of which are ok. It may refuse this change.`);
  return spare === 0 ? notice('warn', `${text}and will stop if one more fails.`) :
    notice('info', `${text}and can lose ${spare}.`);
}

/** @param {Report} report @param {string} [joiner] */
function add(report, joiner) {
  const name = input({ id: 'member-name', required: true, value: joiner });
  const role = select('member-role',
    [['voter', 'Voter, once it has caught up'], ['learner', 'Learner, which does not vote']]);
  change({
    title: 'Add a member?', confirm: 'Add',
    body: [
      h('p', {}, 'The node must be running with an empty data directory and ',
        h('code', {}, 'cluster.join'), ' set. It gets a copy of all keys. As a voter it makes ',
        `the quorum ${Math.floor((report.voters + 1) / 2) + 1} of ${report.voters + 1}.`),
      field('Name', name, 'Its node.name.'), field('Role', role),
    ],
    action: () => post('cluster/members', { name: name.value, role: role.value }),
  }, 'The member has been added.');
}

/** @param {MemberRow} row */
const transfer = ({ name }) => change({
  title: `Make ${name} the leader?`, confirm: 'Transfer leadership',
  body: [h('p', {}, `Writes pause for a moment while ${name} catches up and is elected.`)],
  action: () => post('cluster/leader', { name }),
}, `Leadership has been transferred to ${name}.`);

/** @param {MemberRow} row @param {Report} report */
const promote = ({ name, state }, report) => change({
  title: `Promote ${name}?`, confirm: 'Promote',
  body: [h('p', {}, `${name} will vote and count towards the quorum.`),
    quorumAfter(report, 1, Number(state === 'ok'))],
  action: () => post(`${pathOf(name)}/promote`),
}, `${name} has been promoted.`);

/** @param {MemberRow} row @param {Report} report */
const demote = ({ name, role, state, votes }, report) => change({
  title: `Demote ${name}?`, confirm: 'Demote', isDangerous: true,
  body: [h('p', {}, `${name} becomes a learner: it keeps all keys, but no longer votes.`,
    role === 'leader' && ' Another voter becomes the leader.'),
  quorumAfter(report, -1, -Number(isOkVoter({ state, votes })))],
  action: () => post(`${pathOf(name)}/demote`),
}, `${name} is a learner now.`);

/** @param {MemberRow} row @param {Report} report */
const servesPage = (row, report) => row.name === report.self &&
  notice('warn', `${row.name} serves this page, so continue in the web UI of another member.`);

/** @param {MemberRow} row @param {Report} report */
const remove = (row, report) => change({
  title: `Remove ${row.name}?`, confirm: 'Remove', isDangerous: true,
  body: [h('p', {}, `${row.name} leaves the cluster, and its process exits. To come back, it must `,
    'join with an empty data directory.',
    row.role === 'leader' && ' Another voter becomes the leader.'),
  isVoter(row) && quorumAfter(report, -1, -Number(isOkVoter(row))), servesPage(row, report)],
  action: () => api.json(pathOf(row.name), { method: 'DELETE' }),
}, `${row.name} has been removed.`);

/** @param {MemberRow} row @param {Report} report @param {string} [joiner] */
function replace(row, report, joiner) {
  const first = report.joining.length === 1 ? report.joining[0].name : '';
  const name = input({ id: 'member-name', required: true, value: joiner || first });
  change({
    title: `Replace ${row.name}?`, confirm: 'Replace', isDangerous: true,
    body: [
      h('p', {}, 'The new node, which must be asking to join, gets a copy of all keys. ',
        `${row.name} is removed once the new node votes.`),
      field('New node', name, `Enter ${row.name} if it rejoins with an empty data directory.`),
      servesPage(row, report),
    ],
    action: () => post('cluster/replace', { old: row.name, new: name.value }),
  }, `The replacement of ${row.name} has been accepted.`);
}

/** @param {MemberRow} row @param {Report} report */
const actions = (row, report) => rowActions(row.name, {
  'Make leader': row.role === 'voter' && row.votes && (() => transfer(row)),
  Demote: isVoter(row) && report.voters > 1 && (() => demote(row, report)),
  Promote: !isVoter(row) && (() => promote(row, report)),
  Replace: () => replace(row, report),
  Remove: report.rows.length > 1 && (() => remove(row, report)),
});

/** @param {Report} report */
const joiners = report => table('joining', 'Nodes that ask to join', report.joining,
  ({ name, peer }) => `${name} ${peer}`, [
    ['Asks to join', ({ name }) => name, 'title'],
    ['Peer address', ({ peer }) => h('code', {}, peer), 'wide'],
    ['Actions', ({ name }) => {
      const old = report.rows.find(row => row.name === name);
      return isAdmin() && button(old ? `Replace the old ${name}` : `Add ${name}`,
        () => old ? replace(old, report, name) : add(report, name), { class: 'small primary' });
    }, 'buttons'],
  ]);

/** @param {AbortSignal} signal @returns {View} */
export function members(signal) {
  const element = h('div', { class: 'stack' });
  observe(signal, () => {
    const { node } = monitor;
    if (!node) return;
    const report = { ...judge(node, monitor.members), self: node.name };
    patch(element,
      heading('Members', report.text, isAdmin() &&
        button('Add member', () => add(report), { id: 'add-member', class: 'primary' })),
      h('section', { class: 'card ages' },
        memberTable(report.rows, node.name, isAdmin() ? row => actions(row, report) : undefined)),
      report.joining.length > 0 && h('section', { class: 'card ages' }, joiners(report)),
      report.steps.map(step => notice('warn', step)),
      h('small', {}, `Lag is in log entries behind the leader. Round trips are from ${node.name}, `,
        'and between followers they are rarely measured. ',
        isAdmin() ? 'Make one change at a time, and wait until every member is ok.' :
          'Changes need a token with “allow admin *”.'));
  });
  return { element };
}
