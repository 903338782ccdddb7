import type { Command } from 'commander'
import { parseRate } from '../byte-sizes.ts'
import { durationOption, unsigned, withCluster } from './options.ts'

export function addDisk(program: Command): void {
  const disk = program
    .command('disk')
    .description('list the log directories of brokers, move replicas between them, and measure a disk')
  const load = () => import('../commands/cluster/disk.ts')
  const onBroker = (name: string): Command =>
    withCluster(disk.command(name)).argument('<broker>', 'broker id', unsigned)
  const onDisk = (name: string): Command => onBroker(name).argument('<path>', 'a log directory of the broker')
  withCluster(disk.command('list'))
    .argument('[broker]', 'broker id; all running brokers by default', unsigned)
    .description('show the state, replicas and free space of each log directory')
    .option('--replicas', 'show each replica, and the copies of those that are moving')
    .action(async (broker, options) => (await load()).listDisks(broker, options))
  onBroker('move')
    .argument('<replica>', 'topic and partition, such as orders-0')
    .description('move a replica to another log directory of its broker')
    .requiredOption('--to <path>', 'the target; the current directory cancels a move')
    .action(async (broker, replica, options) => (await load()).moveReplica(broker, replica, options))
  onDisk('drain')
    .description('cordon a log directory and move its replicas to the others, so that it can be removed')
    .option('--dry-run', 'show the plan without executing it')
    .option('--cancel', 'cancel the moves in progress, and uncordon the directory')
    .action(async (broker, path, options) => (await load()).drainDisk(broker, path, options))
  onDisk('cordon')
    .description('place no new replicas in a log directory')
    .action(async (broker, path, options) => (await load()).setCordon(broker, path, { ...options, cordoned: true }))
  onDisk('uncordon')
    .description('place new replicas in a log directory again')
    .action(async (broker, path, options) => (await load()).setCordon(broker, path, { ...options, cordoned: false }))
  onBroker('throttle')
    .argument('<size>', 'bytes per second, such as 50MB, or off', (text) => (text === 'off' ? text : parseRate(text)))
    .description('limit the rate at which a broker copies replicas between its log directories')
    .action(async (broker, rate, options) => (await load()).setThrottle(broker, rate, options))
  disk
    .command('test <directory>')
    .description('measure the disk of a local directory as a broker uses it, and show what to expect from it')
    .addOption(durationOption('--duration', 'length of the test', { min: '100ms', max: '1h', fallback: '10s' }))
    .option('--json', 'print JSON')
    .action(async (directory, options) => (await import('../commands/nodes/disk-test.ts')).testDisk(directory, options))
}
