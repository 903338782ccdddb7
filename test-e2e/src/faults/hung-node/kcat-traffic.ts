import { createInterface } from 'node:readline'
import { kcatLine, startKcat } from '../../harness/cluster/clients/writers.ts'
import { Arrivals, Load } from '../../harness/trial/load.ts'
import type { Stage } from '../../harness/trial/stage.ts'

export const TOPIC = { name: 'orders', partitions: 6, replicationFactor: 3 }
const RATE = 5 * TOPIC.partitions

/**
 * Starts one kcat producer per partition and one kcat consumer in the group `name`, all with librdkafka's defaults. An
 * operation of the load ends when the consumer prints its record.
 */
export function startTraffic(stage: Stage, name: string, bootstrap: readonly string[]): Load & Disposable {
  const processes = stage.cleanup.use(new DisposableStack())
  const kcat = (...args: readonly string[]) => {
    const child = startKcat(bootstrap, ...args)
    child.stderr.resume()
    return processes.adopt(child, () => void child.kill('SIGKILL'))
  }
  const producers = Array.from({ length: TOPIC.partitions }, (_, at) => kcat('-P', '-t', TOPIC.name, '-p', String(at)))
  const arrivals = new Arrivals()
  const consumer = kcat('-G', name, '-X', 'auto.offset.reset=earliest', '-u', '-q', TOPIC.name)
  createInterface(consumer.stdout).on('line', (line) => {
    if (line.startsWith(`${name} `)) arrivals.arrive(Number(line.slice(name.length)))
  })
  const load = new Load(stage, { rate: RATE }, (number) => {
    producers[number % producers.length]?.stdin.write(kcatLine(`${name} ${number}`))
    return arrivals.expect(number)
  })
  return Object.assign(load, { [Symbol.dispose]: () => (void load.stop(), processes.dispose()) })
}
