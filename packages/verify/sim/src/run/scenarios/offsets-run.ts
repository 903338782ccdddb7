import { Draw } from '@millrace/base'
import { SimClock } from '@millrace/sim-world'
import { OffsetCommitter } from '../../workload/groups/offset-committer.ts'
import { Machines } from '../../workload/machines.ts'
import { hostOf } from '../plan/action.ts'
import { whyNotConverged } from '../checks/convergence.ts'
import { asViolation } from '../cluster/exits.ts'
import type { RunCounts } from '../report.ts'
import type { ScenarioDeps, ScenarioRun } from './scenario-run.ts'

const S = 1_000_000
const ROUNDS = 12
/**
 * The client's request timeout. It is longer than a broker ever keeps a request waiting, so a request that timed out
 * cannot take effect after the client's next request.
 */
const REQUEST_TIMEOUT_MS = 60_000

/**
 * Commits offsets in rounds, and checks the committed offsets after each round, before a later commit can hide a loss.
 *
 * Coordinators are killed just as they respond, when their followers may not yet know that the write is committed. The
 * kill is targeted because random faults rarely hit that moment.
 */
export class OffsetsRun implements ScenarioRun {
  private readonly deps: ScenarioDeps
  private readonly draw: Draw
  private readonly committer: OffsetCommitter

  constructor(deps: ScenarioDeps) {
    const { schedule, network, random, cluster, trace } = deps
    const context = {
      env: { schedule, network, random },
      bootstrap: cluster.nodes.map(({ id }) => ({ host: hostOf(id), port: 9092 })),
      epochMs: new SimClock({ nowUs: 0 }).wallMs(),
      trace: (who: string, text: string) => trace.add(who, text),
    }
    const client = new Machines(context, REQUEST_TIMEOUT_MS).wire('committer', 'committer')
    this.deps = deps
    this.draw = new Draw(random.fork('rounds'))
    this.committer = new OffsetCommitter(client, (text) => trace.add(client.name, text))
  }

  get counts(): Pick<RunCounts, 'acked'> {
    return { acked: this.committer.committed }
  }

  async run(): Promise<void> {
    const { driver, cluster } = this.deps
    for (let round = 0; round < ROUNDS; round++) {
      await driver.waitUntil('liveness', () => whyNotConverged(cluster.nodes, []))
      await driver.until('commits-succeed', (done) => {
        this.runRound().then(done, (error: unknown) => driver.fail(asViolation(error)))
      })
    }
  }

  private async runRound(): Promise<void> {
    const { draw, committer } = this
    for (let steps = draw.between(2, 8); steps > 0; steps--) await committer.step()
    const host = await committer.coordinatorHost()
    const fault = draw.weighted({ none: 30, kill: 35, 'kill-all': 15, isolate: 20 })
    for (const { id } of this.deps.cluster.nodes)
      if (fault === 'kill-all' || (fault === 'kill' && hostOf(id) === host)) this.kill(id)
    // Send a commit while the coordinator is isolated. The coordinator appends the commit after the records of open
    // transactions, but cannot replicate it, and so must truncate it later.
    if (fault === 'isolate') await Promise.all([this.isolate(host), committer.commitDirectly()])
    await committer.check()
  }

  /** Cuts a node off from the others, but not from the client. Resolves when the network has healed. */
  private async isolate(host: string): Promise<void> {
    const { cluster, network, driver, trace } = this.deps
    trace.add('nemesis', `${host} is cut off from the other nodes`)
    for (const other of cluster.nodes.map(({ id }) => hostOf(id)).filter((name) => name !== host)) {
      network.cut(host, other)
      network.cut(other, host)
    }
    await new Promise<void>((resolve) => driver.after(this.draw.between(4 * S, 14 * S), resolve))
    network.healAll()
  }

  private kill(node: number): void {
    const { driver, cluster } = this.deps
    driver.after(0, () => cluster.kill(node, this.draw.between(S / 10, 3 * S)))
  }
}
