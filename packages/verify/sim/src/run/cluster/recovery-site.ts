import { Draw, type RaftStoreFactory, type World } from '@millrace/base'
import { Violation } from '@millrace/history-checker'
import { recoverNode } from '@millrace/server'
import { createFaultBudget, type Incarnation, SimBucket, SimLogger, simWorld } from '@millrace/sim-world'
import { hostOf } from '../plan/action.ts'
import type { Plan } from '../plan/plan.ts'
import type { ScenarioDeps } from '../scenarios/scenario-run.ts'
import { describeExit, forbiddenExit } from './exits.ts'
import { faultBudgetOptions, newMachine } from './machines.ts'
import { ServerFiles } from './server-files.ts'
import { type NodeExit, type NodeWatcher, SimNode } from './sim-node.ts'

export type SiteDeps = Pick<ScenarioDeps, 'schedule' | 'network' | 'random' | 'driver' | 'trace'>

type RecoveryOptions = Omit<Parameters<typeof recoverNode>[2], 'progress'>

/** The machines of a recovery. Only the run restarts a node, and only a `former` one may stop itself. */
export class RecoverySite implements NodeWatcher {
  readonly nodes: readonly SimNode[]
  /** The nodes that have the data of the cluster that was replaced. */
  readonly former = new Set<number>()
  /** The nodes whose metadata logs complete no writes. */
  readonly stalled = new Set<number>()
  private readonly deps: SiteDeps
  private readonly bucket: SimBucket
  private readonly owners = new Map<Incarnation, number>()
  private commands = 0

  constructor(plan: Plan, deps: SiteDeps) {
    const { schedule, random } = deps
    const faultBudget = createFaultBudget(faultBudgetOptions(plan, () => plan.nodes.map(({ id }) => id)))
    const files = new ServerFiles(plan)
    this.deps = deps
    this.nodes = plan.nodes.map(({ id }) => {
      const host = hostOf(id)
      const machine = { id, host, schedule, faultBudget, random: random.fork(host), config: () => files.configOf(id) }
      return new SimNode(newMachine(plan, machine), deps, this)
    })
    const changing = (key: string, _: unknown, by: Incarnation): void => {
      if (this.former.has(this.owners.get(by) ?? -1))
        deps.driver.fail(new Violation('former-nodes-change-nothing', `${by.name} changes ${key} in the bucket`))
    }
    const pageEntries = new Draw(random.fork('pages')).pick([20, 1_000])
    this.bucket = new SimBucket({ schedule, random: random.fork('bucket'), pageEntries, changing })
  }

  /** Cuts all links between this node and the others. */
  isolate({ machine: { host } }: SimNode): void {
    for (const { machine } of this.nodes.filter(({ machine }) => machine.host !== host)) {
      this.deps.network.cut(host, machine.host)
      this.deps.network.cut(machine.host, host)
    }
  }

  /** Runs the command on a stopped node's machine. `cutPower` interrupts it, and then `outcome` never settles. */
  recover({ machine }: SimNode, options: RecoveryOptions): { outcome: Promise<string | null>; cutPower(): void } {
    const { schedule, network, trace } = this.deps
    const incarnation = schedule.newIncarnation(`recover#${++this.commands}`)
    const progress = (text: string): void => trace.add('recover', text)
    network.power(machine.host, true)
    const world = simWorld({
      ...machine,
      schedule,
      network,
      incarnation,
      random: machine.random.fork('incarnation'),
      log: new SimLogger((_, text) => progress(text)),
      fatal: (code, cause) => this.deps.driver.fail(new Violation(code, String(cause))),
    })
    const end = (how: 'killed' | 'powerCut'): void => {
      schedule.end(incarnation)
      machine.storage[how]()
    }
    const outcome = new Promise<string | null>((resolve, reject) =>
      schedule.post(1, incarnation, () => {
        recoverNode(this.withBucket(world, incarnation), machine.config, { ...options, progress }).then(resolve, reject)
      }),
    )
    return { outcome: outcome.finally(() => end('killed')), cutPower: () => end('powerCut') }
  }

  /** Returns the text of the segments in which a machine has this topic's records. */
  segmentsOf(node: SimNode, topic: string): string {
    const buffer = Buffer.alloc(2 ** 18)
    return segmentPaths(node, topic)
      .map((path) => buffer.toString('latin1', 0, node.machine.storage.peek(path, 0, buffer)))
      .join()
  }

  spawned(node: SimNode, incarnation: Incarnation, world: World): World {
    this.owners.set(incarnation, node.id)
    return { ...this.withBucket(world, incarnation), raftStore: this.stallable(node.id, world.raftStore) }
  }

  started(node: SimNode): void {
    this.line(node, 'info', 'starts')
  }

  ready(node: SimNode): void {
    this.line(node, 'info', 'serves')
  }

  ended(node: SimNode, _incarnation: Incarnation, end: NodeExit): void {
    const text = describeExit(end)
    this.line(node, 'info', text)
    const violation = forbiddenExit(end, this.former.has(node.id) && text.includes('was replaced'))
    if (violation !== null) this.deps.driver.fail(violation)
  }

  line(node: SimNode, level: string, text: string): void {
    if (text.includes('the coordinator failed;')) this.deps.driver.fail(new Violation('CoordinatorNeverThrows', text))
    this.deps.trace.add(hostOf(node.id), level === 'info' ? text : `${level}: ${text}`)
  }

  private withBucket(world: World, incarnation: Incarnation): World {
    return { ...world, openObjectStore: () => this.bucket.store(incarnation) }
  }

  private stallable(id: number, stores: RaftStoreFactory): RaftStoreFactory {
    return {
      open: (path, done) =>
        stores.open(path, (error, store) =>
          done(error, {
            waitsForSpace: false,
            load: (loaded) => store.load(loaded),
            read: (...range) => store.read(...range),
            close: (closed) => store.close(closed),
            write: (change, written) => (this.stalled.has(id) ? undefined : store.write(change, written)),
          }),
        ),
    }
  }
}

export function segmentPaths({ machine }: SimNode, topic: string): readonly string[] {
  return machine.storage.files.filter((path) => new RegExp(`^/\\w+/${topic}-\\d+/\\d+\\.log$`).test(path))
}
