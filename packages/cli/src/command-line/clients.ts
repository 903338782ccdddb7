import type { ApplicationKind } from '@millrace/client'
import { type Command, Option } from 'commander'
import {
  collect,
  durationOption,
  integer,
  joinLists,
  onlyOnce,
  unsigned,
  withCluster,
  withConfirmation,
} from './options.ts'

const HTTP_OPTION = [
  '--http <host:port,...>',
  'HTTP endpoints of the nodes (default: those that the brokers report)',
] as const

export function addGroup(program: Command): void {
  const group = program
    .command('group')
    .description('list, describe, configure, reset and delete consumer groups and share groups')
  withCluster(group.command('list'))
    .description('list the consumer groups, share groups and streams applications')
    .option('--state [states]', 'show group states; with a list such as stable,empty, show only groups in those states')
    .option('--type [types]', 'show group types; with a list such as consumer,share, show only groups of those types')
    .option('--others', 'include non-consumer groups, such as those of Kafka Connect')
    .action(async (options) => (await import('../commands/groups/group.ts')).listGroups(options))
  withCluster(group.command('describe [groups...]'))
    .description('show the offsets and lag of groups')
    .option('--all', 'describe all groups')
    .option('--members', 'show members instead of offsets')
    .option('--state', 'show the group state instead of offsets')
    .option('--verbose', 'also show epochs and assignments')
    .action(async (groups, options) =>
      (await import('../commands/groups/group-describe.ts')).describeGroups(groups, options),
    )
  withCluster(withConfirmation(group.command('delete <groups...>')))
    .description('delete groups that have no active members, and their offsets')
    .action(async (groups, options) => (await import('../commands/groups/group.ts')).deleteGroups(groups, options))
  withCluster(withConfirmation(group.command('delete-offsets <group>')))
    .description('delete the offsets of a group in a topic to which none of its members subscribes')
    .requiredOption('--topic <name>', 'topic whose offsets are deleted')
    .action(async (name, options) => (await import('../commands/groups/group.ts')).deleteOffsets(name, options))
  withCluster(withConfirmation(group.command('prune <pattern>')))
    .description('delete the idle groups that match a pattern such as "test-*", and their offsets')
    .addOption(
      durationOption('--idle-for', 'minimum time without members and commits', {
        min: '0s',
        max: '3650d',
        fallback: '1d',
      }),
    )
    .option('--force', 'include empty share groups, and groups with members in a partition that is too large to load')
    .action(async (pattern, options) => (await import('../commands/prune.ts')).pruneState('groups', pattern, options))
  addGroupLag(group)
  addGroupReset(group)
  addGroupConfig(group)
}

function addGroupConfig(group: Command): void {
  const load = () => import('../commands/groups/group-config.ts')
  withCluster(group.command('config <group>'))
    .description('show the settings of a group')
    .action(async (name, options) => (await load()).showGroupConfig(name, options))
  withCluster(group.command('alter <group>'))
    .description('change the settings of a group, which need not exist yet')
    .option(
      '--config <key=value>',
      'setting to change, such as share.record.lock.duration.ms=1m; may be repeated',
      collect,
    )
    .option('--delete-config <key,...>', 'settings to reset to their defaults; may be repeated', collect)
    .action(async (name, options) => (await load()).alterGroup(name, options))
}

function addGroupLag(group: Command): void {
  const load = () => import('../commands/groups/group-lag.ts')
  withCluster(group.command('lag [groups...]'))
    .description(
      'show consumer lag in records and time, waiting retries, and when retention will delete unread records',
    )
    .option(...HTTP_OPTION)
    .action(async (groups, options) => (await load()).groupLag(groups, options))
  withCluster(group.command('rebalances <group>'))
    .description('show the recent rebalances of a group: cause, duration and partitions moved')
    .option('--moves', 'list each partition that moved, with its old and new owner')
    .option(...HTTP_OPTION)
    .action(async (name, options) => (await load()).groupRebalances(name, options))
}

function addGroupReset(group: Command): void {
  withCluster(withConfirmation(group.command('reset-offsets <group>'), 'show the new offsets without committing them'))
    .description('reset the offsets of a group that has no active members')
    .option('--topic <name[:0,1]>', 'topic to reset, optionally with partitions; may be repeated', collect)
    .option(
      '--all-topics',
      'reset all topics for which the group has committed offsets, but never rewind a retry topic',
    )
    .option('--to-earliest', 'reset to the earliest offset')
    .option('--to-latest', 'reset to the latest offset')
    .option('--to-current', 'keep the committed offset, or reset to the latest offset if there is none')
    .option('--to-offset <offset>', 'reset to this offset', unsigned)
    .option('--shift-by <count>', 'shift the committed offset by this count, which may be negative', integer)
    .option('--by-duration <duration>', 'reset to the offset this long ago, such as 1h, 2d or PT1H')
    .option('--to-datetime <time>', 'reset to the first offset at or after a time, such as 2026-01-31T12:00:00Z')
    .option(
      '--from-file <file>',
      'reset to the offsets in a CSV file of topic,partition,offset or group,topic,partition,offset',
    )
    .option('--share', 'if the group does not exist, create it as a share group')
    .option('--execute', 'the same as --yes, as in kafka-consumer-groups')
    .option('--export', 'print the new offsets as CSV for --from-file')
    .action(async (name, options) => (await import('../commands/groups/group-reset.ts')).resetOffsets(name, options))
}

export function addTransaction(program: Command): void {
  const transaction = program.command('transaction').description('list, describe and abort transactions')
  const load = () => import('../commands/records/transaction.ts')
  withCluster(transaction.command('list'))
    .description('list transactional ids')
    .option('--state <states>', 'list only ids in these states, such as ongoing,prepareCommit')
    .option('--open-for <duration>', 'list only ids whose transaction has been open longer than this, such as 5m')
    .action(async (options) => (await load()).listTransactions(options))
  withCluster(transaction.command('describe [ids...]'))
    .description('show the latest transaction of each transactional id, or the open transactions in partitions')
    .option('--topic <name[:0,1]>', 'show the open transactions in a topic, optionally with partitions', collect)
    .action(async (ids, options) => (await load()).describeTransactions(ids, options))
  withCluster(withConfirmation(transaction.command('abort [ids...]')))
    .description('abort the open transactions of transactional ids, or hanging transactions in partitions')
    .option('--topic <name[:0,1]>', 'abort the hanging transactions in a topic, or in some partitions', collect)
    .action(async (ids, options) => (await load()).abortTransactions(ids, options))
  withCluster(withConfirmation(transaction.command('prune <pattern>')))
    .description('delete the idle transactional ids that match a pattern such as "test-*"')
    .addOption(
      durationOption('--idle-for', 'minimum time since the last use', { min: '0s', max: '3650d', fallback: '1d' }),
    )
    .option('--force', 'include ids with an undecided transaction in a partition that is too large to load')
    .action(async (pattern, options) =>
      (await import('../commands/prune.ts')).pruneState('transactionalIds', pattern, options),
    )
}

export function addQuota(program: Command): void {
  const quota = program.command('quota').description('list, set and remove client quotas')
  const load = () => import('../commands/security/quota.ts')
  withEntity(withCluster(quota.command('list')))
    .description('list all quotas, or those of the given user, client id or IP address')
    .action(async (options) => (await load()).listQuotas(options))
  withEntity(withCluster(quota.command('set <quota=limit...>')))
    .description('set quotas, such as producer_byte_rate=10MB')
    .action(async (limits, options) => (await load()).setQuotas(limits, options))
  withEntity(withCluster(withConfirmation(quota.command('remove [quotas...]'))))
    .description('remove the named quotas of an entity, or all of its quotas')
    .action(async (names, options) => (await load()).removeQuotas(names, options))
}

function withEntity(command: Command): Command {
  return command
    .addOption(new Option('--user <name>', 'user the quota applies to').conflicts('userDefaults'))
    .option('--user-defaults', 'default quota for all users')
    .addOption(new Option('--client <id>', 'client id; can be combined with --user').conflicts('clientDefaults'))
    .option('--client-defaults', 'default quota for all client ids')
    .addOption(new Option('--ip <address>', 'IP address the quota applies to').conflicts('ipDefaults'))
    .option('--ip-defaults', 'default quota for all IP addresses')
}

/**
 * A copy of the client library's application kinds. Importing them would load the library just to parse the command
 * line.
 */
const APPLICATION_KINDS: readonly ApplicationKind[] = [
  'producer',
  'consumer',
  'queue',
  'outbox',
  'send-back',
  'scheduler',
  'streams',
  'connector',
  'source-connector',
  'sink-connector',
  'registry',
  'console',
  'monitor',
  'migration',
  'migration-back',
  'chaos',
]

export function addAcl(program: Command): void {
  const acl = program.command('acl').description('list, add and remove ACLs')
  const load = () => import('../commands/security/acl.ts')
  const forResource = (command: Command): Command =>
    withCluster(command)
      .option('--topic <name,...>', "topic names, or '*' for all topics; may be repeated", joinLists)
      .option('--group <id>', "group id, or '*' for all groups", onlyOnce)
      .option('--transactional-id <id>', "transactional id, or '*' for all ids", onlyOnce)
      .option('--cluster', 'the cluster resource')
      .option('--user <name>', "principal, such as ann, or '*' for all users", onlyOnce)
  const forAcl = (command: Command): Command =>
    forResource(command)
      .option('--prefixed', 'match the resource name as a prefix')
      .option('--allow <operations>', 'operations to allow, such as read,write or all; may be repeated', joinLists)
      .option('--deny <operations>', 'operations to deny; deny takes precedence over allow; may be repeated', joinLists)
      .option('--host <address>', 'client IP address the ACL applies to', onlyOnce)
      .addOption(
        new Option('--for <kind>', 'all ACLs that this kind of application needs; a name that ends with * is a prefix')
          .choices(APPLICATION_KINDS)
          .conflicts(['allow', 'deny', 'cluster']),
      )
      .option(
        '--table <name,...>',
        'with --for: the topics that a streams application reads as tables; may be repeated',
        joinLists,
      )
      .option(
        '--output <name,...>',
        'with --for: the topics to which the application writes results; may be repeated',
        joinLists,
      )
      .option('--dead-letter-topic <name>', 'with --for: the dead letter topic')
      .option('--retry-topic <name>', 'with --for: the topic of delayed retries, __retry.GROUP')
      .option('--name <name>', 'with --for: the name of the streams application, connector or outbox')
  forResource(acl.command('list'))
    .description('list all ACLs, those of a user, or those that apply to a resource')
    .action(async (options) => (await load()).listAcls(options))
  forAcl(acl.command('add'))
    .description('add ACLs that allow or deny operations on a resource, or those of a kind of application')
    .option('--dry-run', 'print the ACLs without adding them')
    .action(async (options) => (await load()).addAcls(options))
  forAcl(withConfirmation(acl.command('remove')))
    .description('remove the ACLs that were added with the same options')
    .option('--if-exists', 'do not fail if an ACL does not exist')
    .action(async (options) => (await load()).removeAcls(options))
}

export function addUser(program: Command): void {
  const user = program
    .command('user')
    .description('list, add and remove SCRAM users, and write their client properties')
  const load = () => import('../commands/security/user.ts')
  const mechanism = (fallback = 'both') =>
    new Option('--mechanism <name>', `SCRAM mechanism (default: ${fallback})`).choices([
      'SCRAM-SHA-256',
      'SCRAM-SHA-512',
    ])
  withCluster(user.command('list'))
    .description('list users and their SCRAM mechanisms')
    .action(async (options) => (await load()).listUsers(options))
  withCluster(user.command('add <name>'))
    .description('add a user or change a password; prompts for the password, or reads it from standard input')
    .option('--password-file <file>', 'read the password from the first line of this file')
    .addOption(mechanism())
    .action(async (name, options) => (await load()).addUser(name, options))
  withCluster(user.command('properties <name>'))
    .description('write the client properties of a user, with the addresses and the CA from your own')
    .option('--password-file <file>', 'read the password from this file, instead of a prompt or standard input')
    .addOption(mechanism('SCRAM-SHA-512'))
    .option('-o, --output <file>', 'output file, which only you can read (default: standard output)')
    .action(async (name, options) =>
      (await import('../commands/security/user-properties.ts')).writeUserProperties(name, options),
    )
  withCluster(user.command('import <file>'))
    .description(
      'import the SCRAM credentials of another cluster from the output of kafka-dump-log --cluster-metadata-decoder or kafka-configs --zookeeper',
    )
    .option('--user <name>', 'import only this user; may be repeated', collect)
    .action(async (file, options) => (await import('../commands/security/user-import.ts')).importUsers(file, options))
  withCluster(withConfirmation(user.command('remove <name>')))
    .description('remove a user, and close its connections')
    .addOption(mechanism())
    .action(async (name, options) => (await load()).removeUser(name, options))
}

export function addStreams(program: Command): void {
  const streams = program
    .command('streams')
    .description('check a new version of a streams application, or reset an application')
  withCluster(streams.command('check <file>'))
    .description('check that an application is compatible with its stored state; exit code 1 if not')
    .option('--drop-state <step>', 'step whose state may be dropped, as in dropState; may be repeated', collect)
    .addHelpText('after', STREAMS_HELP)
    .action(async (file, options) => (await import('../commands/checks/streams-check.ts')).checkStreams(file, options))
  withCluster(withConfirmation(streams.command('reset <application>')))
    .description('delete the state and offsets of a stopped application, so that it processes its inputs again')
    .action(async (name, options) => (await import('../commands/groups/streams-reset.ts')).resetStreams(name, options))
}

const STREAMS_HELP = `
The file is a module that exports the application and does not run it when it is imported,
or a .json file with the result of app.describe('json'). Nothing in the cluster is changed.

  millrace streams check src/app.ts --drop-state old-totals`
