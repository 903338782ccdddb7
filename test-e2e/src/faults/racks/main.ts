// Runs three controllers and twelve brokers in three racks under light load. A rack is killed and returns, and then a
// new broker is given replicas automatically. Reports lost records, fenced brokers and the controller's costs.
// Takes some minutes, and several GB of memory.
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { RACKS } from './rack-cluster.ts'
import { racks } from './scenario.ts'

const USAGE = `npm run e2e -- racks [--brokers 12] [--partitions 20000] [--written 500] [--rate 50] [--moves 100] [--kill-active] [--timeout-seconds 400] [--set KEY=VALUE]
Each partition has three replicas. --written of them get a total of --rate records a second. --moves is auto.balance.max.moves. The rack is
killed with its controller, which is the active one with --kill-active. --timeout-seconds applies to each event. --set adds a setting to all nodes.`
const cli = faultProgram(USAGE, {
  brokers: '12',
  partitions: '20000',
  written: '500',
  rate: '50',
  moves: '100',
  'kill-active': false,
  'timeout-seconds': '400',
  set: [],
})
const brokers = cli.whole('brokers', RACKS.length)
const balancing = ['enable=true', 'delay.ms=5000', `max.moves=${cli.whole('moves', 1)}`]
await cli.finish(
  racks({
    brokers,
    partitions: cli.whole('partitions', 2 * brokers),
    written: cli.whole('written', 1),
    rate: cli.whole('rate', 1),
    killsActive: cli.values['kill-active'],
    timeoutMs: cli.whole('timeout-seconds', 1) * 1000,
    settings: ['min.insync.replicas=2', ...balancing.map((setting) => `auto.balance.${setting}`), ...cli.values.set],
  }),
)
