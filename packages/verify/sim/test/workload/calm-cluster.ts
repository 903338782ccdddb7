import { MemoryLogger, SeededRandom } from '@millrace/runtime'
import { type Node, type NodeConfig, readNodeConfig, startNode } from '@millrace/server'
import {
  FAULTLESS,
  createFaultBudget,
  createNetwork,
  createSchedule,
  drive,
  type Incarnation,
  type SimSchedule,
  VirtualMachine,
} from '@millrace/sim-world'
import type { Workload } from '../../src/workload/types.ts'
import type { WorkloadOptions } from '../../src/workload/shape.ts'
import { createWorkload } from '../../src/workload/workload.ts'

const IDS = [1, 2, 3]
const S = 1_000_000

/** A three-node cluster in virtual time, with no disk or network faults. Tests may kill the nodes' processes. */
export class CalmCluster {
  readonly schedule: SimSchedule
  readonly workload: Workload
  /** The nodes that were started, by their ids. */
  readonly nodes = new Map<number, Node>()
  private readonly random: SeededRandom
  private readonly machines = new Map<number, VirtualMachine>()

  constructor(seed: string, options: Pick<WorkloadOptions, 'clients' | 'topics' | 'rates'>) {
    this.random = new SeededRandom(seed)
    const { random } = this
    const schedule = createSchedule(random)
    const network = createNetwork({ schedule, random: random.fork('network') }, FAULTLESS)
    const faultBudget = createFaultBudget({
      brokers: IDS,
      voters: IDS,
      minInsyncReplicas: 1,
      failures: false,
      beyondRepair: false,
    })
    for (const node of IDS) {
      const deps = { schedule, network, random: random.fork(`disk ${node}`), node, faultBudget }
      this.machines.set(node, new VirtualMachine(deps))
    }
    this.schedule = schedule
    this.workload = createWorkload(
      { schedule, network, random: random.fork('clients') },
      { bootstrap: IDS.map((id) => ({ host: `node${id}`, port: 9092 })), ...options },
    )
    for (const id of IDS) this.start(id)
    schedule.post(0, schedule.newIncarnation('judge'), () => this.workload.start())
  }

  start(id: number): void {
    const machine = this.machines.get(id) as VirtualMachine
    const random = this.random.fork(`node ${id}`)
    const world = machine.start({ host: `node${id}`, random, log: new MemoryLogger() })
    const start = (): void => void startNode(world, configOf(id)).then((node) => this.nodes.set(id, node))
    this.schedule.post(0, machine.incarnation as Incarnation, start)
  }

  kill(id: number): void {
    this.machines.get(id)?.kill()
  }

  async pass(seconds: number): Promise<void> {
    await drive(this.schedule, { untilUs: this.schedule.nowUs + seconds * S })
  }

  async passUntil(until: () => boolean): Promise<void> {
    const end = await drive(this.schedule, { untilUs: this.schedule.nowUs + 60 * S, until })
    if (end !== 'until') throw new Error('what was waited for does not happen')
  }

  /** Stops the clients and runs the final readers. */
  async readAll(): Promise<void> {
    for (const part of ['quiesce', 'readAll'] as const) {
      let over = false
      this.workload[part](() => (over = true))
      await this.passUntil(() => over)
    }
  }
}

function configOf(id: number): NodeConfig {
  const text = [
    'process.roles=broker,controller',
    `node.id=${id}`,
    `controller.quorum.voters=${IDS.map((each) => `${each}@node${each}:9093`).join()}`,
    `listeners=PLAINTEXT://node${id}:9092,CONTROLLER://node${id}:9093`,
    'controller.listener.names=CONTROLLER',
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    'log.dirs=/data',
    'log.retention.check.interval.ms=500',
    'offsets.topic.num.partitions=2',
    'group.initial.rebalance.delay.ms=0',
    'group.min.session.timeout.ms=1000',
    'group.consumer.session.timeout.ms=2000',
    'group.consumer.heartbeat.interval.ms=300',
  ].join('\n')
  const { config, problems } = readNodeConfig(text, 'localhost')
  if (config === null) throw new Error(JSON.stringify(problems))
  return config
}
