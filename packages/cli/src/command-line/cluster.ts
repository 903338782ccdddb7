import { type Command, Option } from 'commander'
import { parseRate } from '../byte-sizes.ts'
import {
  collect,
  collectIntegers,
  durationOption,
  onlyOnce,
  unsigned,
  withCluster,
  withConfirmation,
} from './options.ts'

export function addCluster(program: Command): void {
  const cluster = program
    .command('cluster')
    .description('describe brokers, balance partitions, drain a broker and set feature levels')
  withCluster(cluster.command('describe'))
    .description('show the state, replicas, leaders and data size of each broker')
    .action(async (options) => (await import('../commands/cluster/cluster-describe.ts')).describeBrokers(options))
  withCluster(cluster.command('name [name]'))
    .description('show or change the readable name of the cluster; an empty name undoes the change')
    .action(async (name, options) => (await import('../commands/cluster/cluster-name.ts')).clusterName(name, options))
  withMoves(withCluster(cluster.command('balance')))
    .description('reassign partitions to spread replicas, leaders and data evenly across brokers')
    .action(async (options) => (await import('../commands/cluster/cluster-balance.ts')).balance(options))
  withMoves(withCluster(cluster.command('drain').argument('<id>', 'broker id', unsigned)))
    .description('reassign all partitions of a broker so that it can be decommissioned')
    .option('--remove', 'then wait for the broker to stop, and unregister it')
    .action(async (id, options) => (await import('../commands/cluster/cluster-drain.ts')).drain(id, options))
  addDemotion(cluster)
  addRestart(cluster)
  withCluster(cluster.command('features [name=level...]'))
    .description('show the feature levels of the cluster, or set them, as in share.version=2')
    .option('--downgrade', 'allow a lower level, if no metadata is lost')
    .option('--dry-run', 'check the change without making it')
    .action(async (levels, options) =>
      (await import('../commands/cluster/cluster-features.ts')).features(levels, options),
    )
  withCluster(
    withConfirmation(cluster.command('finalize'), 'check that all nodes are ready, without changing anything'),
  )
    .description('finish an upgrade by raising the metadata level; a rollback is impossible afterwards')
    .action(async (options) => (await import('../commands/cluster/cluster-features.ts')).finalize(options))
}

function addDemotion(cluster: Command): void {
  const load = () => import('../commands/cluster/cluster-demote.ts')
  const addId = (text: string, ids: readonly number[] = []): number[] => [...new Set([...ids, unsigned(text)])]
  withCluster(cluster.command('demote').argument('<id...>', 'the broker ids of one machine', addId))
    .description('take a slow broker out of leaderships and ISRs, until it is promoted')
    .action(async (ids, options) => (await load()).demote(ids, options))
  withCluster(cluster.command('promote').argument('<id...>', 'broker ids', addId))
    .description('lift the demotion of a broker')
    .action(async (ids, options) => (await load()).promote(ids, options))
}

function addRestart(cluster: Command): void {
  const timeouts = { min: '1s', max: '7d', fallback: '10m' }
  const downtime = 'accept outages that a healthy cluster cannot avoid, such as that of a topic with one replica'
  withCluster(cluster.command('can-stop').argument('[id...]', 'ids of the nodes that stop together', collectIntegers))
    .description('check that nodes can stop without harm to partitions or the quorum; exit code 0 if they can')
    .option('--rack <name>', 'check all brokers of this rack (repeatable)', collect)
    .option('--wait', 'wait until they can stop')
    .addOption(durationOption('--timeout', 'longest wait with --wait', timeouts))
    .option('--allow-downtime', downtime)
    .action(async (ids, options) =>
      (await import('../commands/cluster/cluster-can-stop.ts')).reportCanStop(ids, options),
    )
  withCluster(cluster.command('restart').argument('[id...]', 'node ids (default: all)', collectIntegers))
    .description('perform a rolling restart or upgrade; run it again to resume')
    .option('--command <command>', 'shell command that restarts one node, with {id} or {host} in it')
    .option('--compose <file>', 'build this Compose file and recreate its services n1, n2, … (repeatable)', collect)
    .option(
      '--check <command>',
      'shell command that checks the new settings of one node; runs for all before any stops',
    )
    .option('--no-check', 'with --compose: do not check the settings first')
    .option('--to-version <version>', 'skip nodes that run this version, and fail if a node returns with another')
    .addOption(durationOption('--timeout', 'limit for each command and each wait', timeouts))
    .option('--allow-downtime', downtime)
    .option('--no-resume', 'also restart the nodes that an interrupted run has restarted')
    .option('--dry-run', 'show the order and the commands without running them')
    .action(async (ids, options) =>
      (await import('../commands/cluster/cluster-restart.ts')).restartCluster(ids, options),
    )
  withConfirmation(cluster.command('recover'), 'show the plan, without changing anything')
    .description('recover the cluster from one node, after a majority of the controllers has lost its disks')
    .option('-c, --config <file>', 'properties file of the surviving node, which must be stopped')
    .addOption(
      new Option('--compose <file>', 'Compose file with the services n1, n2, … (repeatable)')
        .argParser(collect)
        .conflicts(['config', 'statefulset']),
    )
    .addOption(new Option('--statefulset <name>', 'StatefulSet of the Helm chart, for kubectl').conflicts('config'))
    .option('-n, --namespace <name>', 'namespace of the StatefulSet')
    .option('--node <id>', 'node id of the survivor, with --compose or --statefulset', unsigned)
    .option('--override <key=value>', 'override a setting in the file or the environment; may be repeated', collect)
    .option('--allow-missing', 'start the partitions empty of which the node has no intact copy')
    .option('--json', 'print JSON')
    .action(async (options) => (await import('../commands/cluster/cluster-recover.ts')).recoverCluster(options))
}

function withMoves(command: Command): Command {
  return command
    .option('--dry-run', 'show the plan without executing it')
    .option('--throttle <size>', 'replication throttle per broker, in bytes per second, such as 50MB', parseRate)
    .option('--cancel', 'cancel the reassignments in progress')
}

export function addQuorum(program: Command): void {
  const quorum = program.command('quorum').description('describe the metadata quorum, and add or remove controllers')
  const load = () => import('../commands/cluster/quorum.ts')
  withCluster(quorum.command('describe'))
    .description('show the voters and observers, and their lag')
    .action(async (options) => (await load()).describeQuorum(options))
  withCluster(quorum.command('add-controller'))
    .argument('<id>', 'node id of a running controller', unsigned)
    .description('add a running controller to the voters')
    .action(async (id, options) => (await load()).addController(id, options))
  withCluster(withConfirmation(quorum.command('remove-controller')))
    .argument('<id>', 'node id of a voter, which may be down', unsigned)
    .description('remove a controller from the voters; a running one becomes an observer')
    .action(async (id, options) => (await load()).removeController(id, options))
}

export function addHealth(program: Command): void {
  withCluster(program.command('health'))
    .description('check that the cluster is serving clients; exit code 0 if it is')
    .option('-c, --config <file>', 'check only the local node that uses this properties file')
    .action(async (options, command: Command) => {
      const isArgument = (name: string): boolean => command.getOptionValueSource(name) === 'cli'
      const hasAddress = isArgument('bootstrap') || isArgument('commandConfig')
      await (await import('../commands/diagnostics/health.ts')).health({ ...options, hasAddress })
    })
}

export function addDoctor(program: Command): void {
  withCluster(program.command('doctor'))
    .description(
      'check advertised addresses, replicas, disks, latency, settings and clocks; exit code 1 if a problem is found',
    )
    .action(async (options) => (await import('../commands/diagnostics/doctor.ts')).doctor(options))
}

export function addChanges(program: Command): void {
  withCluster(program.command('changes'))
    .description('show the audit log of changes to topics, settings, ACLs, users, quotas, groups and schemas')
    .option('--since <time>', 'show only changes since a time (2026-01-31T12:00:00Z) or a duration ago (1d)')
    .option('--topic <name>', 'show only changes to this topic and its committed offsets', onlyOnce)
    .option('--user <name>', 'show only changes made by this user')
    .action(async (options) => (await import('../commands/cluster/changes.ts')).listChanges(options))
}
