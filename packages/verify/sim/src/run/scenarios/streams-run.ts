import { Draw, type World } from '@millrace/base'
import { json } from '@millrace/client'
import { Violation } from '@millrace/history-checker'
import { type Incarnation, SimBucket } from '@millrace/sim-world'
import {
  AuditedProgram,
  MemoryDisk,
  SimulatedProgram,
  type State,
} from '../../../../../sdk/streams/test/model/index.ts'
import type { ClientProcess } from '../../workload/programs/client-process.ts'
import type { Brokers } from '../../workload/streams/episode-deps.ts'
import { Episodes } from '../../workload/streams/episodes.ts'
import { Judge } from '../../workload/streams/judge.ts'
import { PRICES, type StreamsPlan, type UntidyEpisode } from '../../workload/streams/plan.ts'
import { Site } from '../../workload/streams/site.ts'
import { SnapshotBucket } from '../../workload/streams/snapshot-bucket.ts'
import { UNTIDY_TOPICS, UntidyWorld } from '../../workload/streams/untidy-world.ts'
import { type MachineDeps, WorkerMachine } from '../../workload/streams/worker-machine.ts'
import { Writer } from '../../workload/streams/writer.ts'
import { hostOf } from '../plan/action.ts'
import { whyNotConverged } from '../checks/convergence.ts'
import { errorStack } from '../cluster/exits.ts'
import { NewSite } from '../cluster/new-site.ts'
import type { Plan } from '../plan/plan.ts'
import type { ScenarioDeps, ScenarioRun } from './scenario-run.ts'
import type { SimNode } from '../cluster/sim-node.ts'

const MAX_RUN_US = 400_000_000

/**
 * Runs real workers of a random stream processing program under faults, and compares their results with a batch
 * computation.
 */
export class StreamsRun implements ScenarioRun, Brokers {
  readonly counts = { acked: 0, valuesRead: 0 }
  private readonly plan: Plan
  private readonly streams: StreamsPlan
  private readonly deps: ScenarioDeps
  private readonly draw: Draw
  private readonly site: Site
  private readonly bucket: SimBucket
  private newSite: NewSite | null = null

  constructor(plan: Plan, streams: StreamsPlan, deps: ScenarioDeps) {
    const bootstrap = plan.nodes.map(({ id }) => ({ host: hostOf(id), port: 9092 }))
    this.plan = plan
    this.streams = streams
    this.deps = deps
    this.draw = new Draw(deps.random.fork('streams'))
    this.site = new Site(deps, bootstrap, (who, text) => deps.trace.add(who, text))
    this.bucket = this.createBucket()
  }

  spawned(_node: SimNode, incarnation: Incarnation, world: World): World {
    return { ...world, openObjectStore: () => this.bucket.store(incarnation) }
  }

  async run(): Promise<void> {
    const { driver, cluster } = this.deps
    await driver.waitUntil('liveness', () => whyNotConverged(cluster.nodes, []))
    const process = this.site.spawn('operator', () => 0)
    const failed = (error: unknown): void =>
      driver.fail(error instanceof Violation ? error : new Violation('uncaught', errorStack(error)))
    await driver.until(
      'liveness',
      (done) => void process.run(() => this.operate(process)).then(done, failed),
      MAX_RUN_US,
    )
    process.kill()
    this.newSite?.destroy()
  }

  killOne(forMs: number): void {
    this.deps.cluster.kill(this.draw.pick(this.plan.nodes).id, forMs * 1_000)
  }

  cutPower(forMs: number): void {
    for (const { id } of this.plan.nodes) this.deps.cluster.powerCut(id, forMs * 1_000)
    // Close the clients' connections when the power returns. The simulated network has no TCP keepalive, so a client
    // with a pending JoinGroup request would never notice that its connection is dead.
    this.deps.driver.after(forMs * 1_000, () => this.site.disconnect())
  }

  replace(): void {
    const bucket = this.createBucket()
    for (const [key, bytes] of this.bucket.objects) bucket.objects.set(key, bytes)
    this.newSite = new NewSite(this.plan, this.deps, bucket)
    this.site.moveTo(this.newSite.env.network)
  }

  private async operate(process: ClientProcess): Promise<void> {
    const { streams: plan, site, draw } = this
    if (plan.untidy !== undefined) return this.operateUntidily(process, plan.untidy)
    const program = new SimulatedProgram({ ...plan, isUpgraded: plan.episodes.includes('upgrade') }, (app) => {
      if (plan.hasGlobalTables) app.globalTable(PRICES, { value: json() })
    })
    const client = process.client()
    const machines = this.createMachines(program)
    const writer = new Writer({ plan, program, process, draw })
    const judge = new Judge({ program, inputs: writer.topics, machines, site, process }, client)
    const episodes = new Episodes({
      plan,
      program,
      site,
      draw,
      process,
      client,
      machines,
      writer,
      judge,
      brokers: this,
    })
    site.trace('program', program.text)
    await writer.prepare()
    site.errorsPer1000 = plan.errorsPer1000
    for (const machine of machines) machine.start()
    for (const episode of plan.episodes) await episodes.play(episode)
    site.errorsPer1000 = 0
    await episodes.write(2)
    await judge.checkResults()
    // Ignore task state that predates the restore of the cluster. Such state stays on a worker's disk until the task
    // runs on that worker again.
    const isCurrent = ({ position }: State): boolean =>
      this.newSite === null || Object.values(position.restores ?? {}).some((count) => count > 0)
    for (const machine of machines) await judge.checkState(machine, isCurrent)
    Object.assign(this.counts, { acked: writer.acked, valuesRead: judge.resultCount })
  }

  private async operateUntidily(process: ClientProcess, episodes: readonly UntidyEpisode[]): Promise<void> {
    const { streams: plan, site, draw } = this
    const program = new AuditedProgram(plan.seed)
    const client = process.client()
    const machines = this.createMachines(program)
    const judge = new Judge({ program, inputs: UNTIDY_TOPICS, machines, site, process }, client)
    const world = new UntidyWorld({ plan, program, site, draw, process, client, machines, judge })
    await world.play(episodes)
    await judge.checkResults()
    Object.assign(this.counts, { acked: world.sent, valuesRead: judge.resultCount })
  }

  private createMachines(program: MachineDeps['program']): WorkerMachine[] {
    const { streams: plan, site, draw } = this
    const failed = (error: unknown): void =>
      this.deps.driver.fail(new Violation('workers-never-fail', errorStack(error)))
    const deps: MachineDeps = { plan, program, site, draw, snapshots: new SnapshotBucket(draw), failed }
    const disks = plan.disks.map((_, at) => new MemoryDisk(`disk${at}`))
    return plan.disks.map((disk, at) => new WorkerMachine(`worker${at}`, disks[disk] as MemoryDisk, deps))
  }

  private createBucket(): SimBucket {
    const { schedule, random } = this.deps
    return new SimBucket({ schedule, random: random.fork('bucket'), pageEntries: 1_000, changing: () => undefined })
  }
}
