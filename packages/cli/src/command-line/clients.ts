import { type Command, Option } from 'commander'
import { whole, integer, collect, withCluster } from './options.ts'

export function addGroup(program: Command): void {
  const group = program
    .command('group')
    .description('list, describe, reset and delete consumer groups, and show their lag')
  withCluster(group.command('list'))
    .description('list the consumer groups')
    .option('--state [states]', 'show the states; with names such as stable,empty, list only groups in these')
    .option('--type [types]', 'show the types; with names such as classic,consumer, list only groups of these')
    .option('--others', 'include groups of other programs, such as Kafka Connect')
    .action(async (options) => (await import('../commands/group.ts')).listGroups(options))
  withCluster(group.command('describe [groups...]'))
    .description('show the offsets and the lag of groups')
    .option('--all', 'describe all groups')
    .option('--members', 'show the members instead')
    .option('--state', 'show the state instead')
    .option('--verbose', 'show epochs and assignments too')
    .action(async (groups, options) => (await import('../commands/group-describe.ts')).describeGroups(groups, options))
  withCluster(group.command('delete <groups...>'))
    .description('delete groups that have no members, with their committed offsets')
    .action(async (groups, options) => (await import('../commands/group.ts')).deleteGroups(groups, options))
  addGroupLag(group)
  addGroupReset(group)
}

function addGroupLag(group: Command): void {
  const load = () => import('../commands/group-lag.ts')
  const http = [
    '--http <host:port,...>',
    'HTTP endpoints of the nodes (default: those that the brokers report)',
  ] as const
  withCluster(group.command('lag [groups...]'))
    .description(
      'show how far groups are behind, in records and time, and when retention deletes what they have not read',
    )
    .option(...http)
    .action(async (groups, options) => (await load()).groupLag(groups, options))
  withCluster(group.command('rebalances <group>'))
    .description('show the last rebalances of a group: why, how long, and what moved')
    .option('--moves', 'list the partitions that moved, and between which members')
    .option(...http)
    .action(async (name, options) => (await load()).groupRebalances(name, options))
}

function addGroupReset(group: Command): void {
  withCluster(group.command('reset-offsets <group>'))
    .description('change the committed offsets of a group that has no members')
    .option('--topic <name[:0,1]>', 'topic to reset, or some of its partitions; may be repeated', collect)
    .option('--all-topics', 'reset all topics for which the group has committed offsets')
    .option('--to-earliest', 'set to the first record')
    .option('--to-latest', 'set to the end, after the last record')
    .option('--to-current', 'keep the committed offset; set to the end if there is none')
    .option('--to-offset <offset>', 'set to this offset', whole)
    .option('--shift-by <count>', 'move by this number of offsets; a negative number moves back', integer)
    .option('--by-duration <duration>', 'set to the first record of the last 1h, 2d or PT1H, for example')
    .option('--to-datetime <time>', 'set to the first record from a time on, such as 2026-01-31T12:00:00Z')
    .option(
      '--from-file <file>',
      'set to the offsets in a file with lines topic,partition,offset or group,topic,partition,offset',
    )
    .option('--dry-run', 'show the new offsets without committing them')
    .option('--execute', 'commit the new offsets, which is the default; for scripts for Kafka’s own tool')
    .option('--export', 'print the new offsets as lines for --from-file')
    .action(async (name, options) => (await import('../commands/group-reset.ts')).resetOffsets(name, options))
}

export function addTransaction(program: Command): void {
  const transaction = program.command('transaction').description('list, describe and abort transactions')
  const load = () => import('../commands/transaction.ts')
  withCluster(transaction.command('list'))
    .description('list the transactional ids of producers')
    .option('--state <states>', 'list only ids in these states, such as ongoing,prepareCommit')
    .option('--open-for <duration>', 'list only ids whose transaction is open for longer than 5m, for example')
    .action(async (options) => (await load()).listTransactions(options))
  withCluster(transaction.command('describe [ids...]'))
    .description('show the last transaction of transactional ids, or the open transactions in partitions')
    .option('--topic <name[:0,1]>', 'show what is open in a topic, or in some of its partitions', collect)
    .action(async (ids, options) => (await load()).describeTransactions(ids, options))
  withCluster(transaction.command('abort [ids...]'))
    .description('abort the open transactions of transactional ids, or those that hang in partitions')
    .option('--topic <name[:0,1]>', 'abort the transactions in a topic that no coordinator knows any more', collect)
    .action(async (ids, options) => (await load()).abortTransactions(ids, options))
}

export function addQuota(program: Command): void {
  const quota = program.command('quota').description('limit what clients may send, read and change')
  const load = () => import('../commands/quota.ts')
  withEntity(withCluster(quota.command('list')))
    .description('list the quotas of everybody, or of those that the options name')
    .action(async (options) => (await load()).listQuotas(options))
  withEntity(withCluster(quota.command('set <quota=limit...>')))
    .description('set quotas, such as producer_byte_rate=10MB')
    .action(async (limits, options) => (await load()).setQuotas(limits, options))
  withEntity(withCluster(quota.command('remove [quotas...]')))
    .description('remove some quotas, or all of the one that the options name')
    .action(async (names, options) => (await load()).removeQuotas(names, options))
}

function withEntity(command: Command): Command {
  return command
    .addOption(new Option('--user <name>', 'a user').conflicts('userDefaults'))
    .option('--user-defaults', 'every user without a quota of its own')
    .addOption(new Option('--client <id>', 'a client id; with --user only for that user').conflicts('clientDefaults'))
    .option('--client-defaults', 'every client id without a quota of its own')
    .addOption(new Option('--ip <address>', 'an address').conflicts('ipDefaults'))
    .option('--ip-defaults', 'every address without a quota of its own')
}

export function addAcl(program: Command): void {
  const acl = program.command('acl').description('list, add and remove the rules that say who may do what')
  const load = () => import('../commands/acl.ts')
  const forResource = (command: Command): Command =>
    withCluster(command)
      .option('--topic <name>', "name of a topic; '*' stands for all")
      .option('--group <id>', "id of a group; '*' stands for all")
      .option('--transactional-id <id>', "transactional id; '*' stands for all")
      .option('--cluster', 'the cluster itself')
      .option('--user <name>', "user, such as ann; '*' stands for everybody")
  const forRule = (command: Command): Command =>
    forResource(command)
      .option('--prefixed', 'the name is only the beginning of the names')
      .option('--allow <operations>', 'operations to allow, such as read,write or all')
      .option('--deny <operations>', 'operations to deny; they are denied whatever other rules allow')
      .option('--host <address>', 'only from this IP address')
  forResource(acl.command('list'))
    .description('list all rules, those of a user, or those that apply to a resource')
    .action(async (options) => (await load()).listAcls(options))
  forRule(acl.command('add'))
    .description('allow or deny operations on a resource')
    .action(async (options) => (await load()).addAcls(options))
  forRule(acl.command('remove'))
    .description('remove the rules that were added with the same options')
    .action(async (options) => (await load()).removeAcls(options))
}

export function addUser(program: Command): void {
  const user = program.command('user').description('list, add and remove users who log in with SCRAM')
  const load = () => import('../commands/user.ts')
  const mechanism = () =>
    new Option('--mechanism <name>', 'only for this mechanism (default: both)').choices([
      'SCRAM-SHA-256',
      'SCRAM-SHA-512',
    ])
  withCluster(user.command('list'))
    .description('list the users and their mechanisms')
    .action(async (options) => (await load()).listUsers(options))
  withCluster(user.command('add <name>'))
    .description('add a user, or change the password; it is asked for, or read from standard input')
    .option('--password-file <file>', 'file whose first line is the password')
    .addOption(mechanism())
    .action(async (name, options) => (await load()).addUser(name, options))
  withCluster(user.command('import <file>'))
    .description(
      'take over users with their passwords from another cluster, by what kafka-dump-log --cluster-metadata-decoder prints of its metadata log, or kafka-configs --zookeeper of its users',
    )
    .option('--user <name>', 'only this user; can be repeated', collect)
    .action(async (file, options) => (await import('../commands/user-import.ts')).importUsers(file, options))
  withCluster(user.command('remove <name>'))
    .description('remove a user; open connections end when their login expires')
    .addOption(mechanism())
    .action(async (name, options) => (await load()).removeUser(name, options))
}

export function addStreams(program: Command): void {
  const streams = program
    .command('streams')
    .description('check a new version of a stream application before it is deployed')
  withCluster(streams.command('check <file>'))
    .description('say whether a program could go on with the state that its application has; exit code 1 if not')
    .option('--drop-state <step>', 'a step whose state is no longer needed, as in dropState; may be repeated', collect)
    .addHelpText('after', STREAMS_HELP)
    .action(async (file, options) => (await import('../commands/streams-check.ts')).checkStreams(file, options))
}

const STREAMS_HELP = `
The file is a module that exports the application and does not run it when it is imported,
or a .json file with the result of app.describe('json'). Nothing in the cluster is changed.

  millrace streams check src/app.ts --drop-state old-totals`
