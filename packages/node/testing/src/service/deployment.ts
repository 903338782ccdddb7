import { durationText, MillraceError } from '@millrace/base'
import type { GroupDescription } from '@millrace/client'
import { steadyNow } from '../test-clock.ts'
import type { TestCluster } from '../test-cluster.ts'
import { type Commands, waitFor } from './commands.ts'
import type { CheckSettings } from './options.ts'
import type { ProcessGroup } from './process-group.ts'
import type { Traffic } from './traffic.ts'

/** Thrown when the service fails to reach an expected state in time, or stops running. */
export class Stall extends MillraceError {
  constructor(message: string, fix: string) {
    super('TIMED_OUT', message, { fix })
  }
}

/**
 * A step that the service has yet to complete. On a timeout, `what` completes the message "The service did not ...",
 * and `fix` is the suggested remedy.
 */
export interface Pending {
  readonly what: string
  readonly fix: string
}

export interface DeploymentDeps {
  readonly settings: CheckSettings
  readonly cluster: TestCluster
  readonly traffic: Traffic
  readonly commands: Commands
}

const MAX_RESTARTS = 5
/** How long the broker gets to remove the members whose sessions have expired. */
const EXPIRY_MS = 2_000
/** The time from SIGTERM to SIGKILL, as with `docker stop`. */
const GRACE_PERIOD_MS = 10_000
/** How often to check a state when no events arrive. It is also checked after each event. */
const IDLE_POLL_INTERVAL_MS = 200

/**
 * Runs the instances of a service, like an orchestrator. When an instance is gone, the broker's clock is advanced so
 * that the instance's session and transactions time out immediately.
 */
export class Deployment {
  private readonly deps: DeploymentDeps
  /** The instances that should be running, excluding those that are paused or stopping. */
  private readonly active = new Map<number, ProcessGroup>()
  private isPaused = false
  /**
   * How many more restarts are allowed. Null until the fault is injected, because the service should not exit before
   * then.
   */
  private restartsLeft: number | null = null

  constructor(deps: DeploymentDeps) {
    this.deps = deps
  }

  /** The running instance that was started or resumed last. */
  get newestInstance(): number | undefined {
    return [...this.active.keys()].at(-1)
  }

  /** Whether an instance has exited by itself after the fault. */
  get hasRestarted(): boolean {
    return (this.restartsLeft ?? MAX_RESTARTS) < MAX_RESTARTS
  }

  /** Whether another instance runs in place of this one. */
  isReplaced(instance: number): boolean {
    return this.active.size > 0 && !this.active.has(instance)
  }

  start(instance: number): void {
    const { traffic, commands } = this.deps
    traffic.forgetFetches()
    traffic.note(instance, { kind: 'process', text: 'starts' })
    this.active.set(
      instance,
      commands.startInstance(instance, traffic.ports[instance - 1] ?? (traffic.ports[0] as number)),
    )
  }

  /** Enables restarts of the first instance, because crashing is a valid response to a fault. */
  allowRestarts(): void {
    this.restartsLeft ??= MAX_RESTARTS
  }

  /**
   * Sends a signal to an instance immediately. The returned function waits for the instance to exit, and kills it if
   * the grace period runs out.
   */
  end(instance: number, signal: 'SIGKILL' | 'SIGTERM', kind: 'fault' | 'process' = 'fault'): () => Promise<void> {
    const { traffic, settings } = this.deps
    const group = this.active.get(instance)
    if (group === undefined) return () => Promise.resolve()
    this.active.delete(instance)
    group.signal(signal)
    traffic.note(instance, { kind, text: signal })
    return async () => {
      if (signal === 'SIGTERM') {
        await waitFor(() => group.ending !== null, GRACE_PERIOD_MS, settings.signal)
        traffic.note(instance, {
          kind: 'process',
          text: group.ending ?? `SIGKILL after ${durationText(GRACE_PERIOD_MS)}`,
        })
      }
      await this.remove(group)
    }
  }

  /** Pauses the first instance beyond its session timeout. Resolves with the function that resumes it. */
  async pause(): Promise<() => void> {
    const { traffic } = this.deps
    const group = this.active.get(1) as ProcessGroup
    this.active.delete(1)
    this.isPaused = true
    group.signal('SIGSTOP')
    traffic.note(1, { kind: 'fault', text: 'SIGSTOP, until its session has expired' })
    // A heartbeat that is still in flight renews the session, so let it arrive first, and confirm the expiry.
    await this.within(IDLE_POLL_INTERVAL_MS, () => false)
    await this.until(async () => {
      await this.expireSessions()
      const hasExpired = await this.within(EXPIRY_MS, async () => (await this.groups()).length === 0)
      return hasExpired ? null : { what: 'lose its session while paused', fix: 'Start it directly, not as a daemon.' }
    })
    return () => {
      this.active.set(1, group)
      this.isPaused = false
      group.signal('SIGCONT')
      traffic.note(1, { kind: 'fault', text: 'SIGCONT' })
    }
  }

  /** Expires all group sessions if more than `expected` members remain. */
  async expireSessions(expected = 0): Promise<void> {
    const { cluster, traffic } = this.deps
    if ((await this.groups()).flatMap(({ members }) => members).length > expected)
      await cluster.advance(traffic.timeouts.sessionMs + 1)
  }

  /** Describes the service's groups that have members. */
  async groups(): Promise<readonly GroupDescription[]> {
    const { cluster, traffic } = this.deps
    return (await cluster.client.admin.groups.describe([...traffic.groups])).filter(({ members }) => members.length > 0)
  }

  /** Supervises the instances until a state is reached. Resolves with false if the time is up first. */
  within(timeoutMs: number, isReached: () => boolean | Promise<boolean>): Promise<boolean> {
    const { traffic, settings } = this.deps
    let [seenEvents, polledMs] = [-1, 0]
    const poll = async (): Promise<boolean> => {
      await this.supervise()
      if (seenEvents === traffic.events.length && steadyNow() < polledMs + IDLE_POLL_INTERVAL_MS) return false
      seenEvents = traffic.events.length
      polledMs = steadyNow()
      return isReached()
    }
    return waitFor(poll, timeoutMs, settings.signal)
  }

  /** Waits until nothing is pending. Throws `Stall` at the deadline. */
  async until(findPending: () => Pending | null | Promise<Pending | null>): Promise<void> {
    const { settings, commands } = this.deps
    if (await this.within(settings.timeoutMs, async () => (await findPending()) === null)) return
    const pending = await findPending()
    if (pending === null) return
    const message = `Within ${durationText(settings.timeoutMs)}, the service did not ${pending.what}.${commands.logExcerpt}`
    throw new Stall(message, `${pending.fix} If it only needs more time, raise --timeout.`)
  }

  private async supervise(): Promise<void> {
    const { traffic, commands } = this.deps
    const [instance, group] = [...this.active].find(([, { ending }]) => ending !== null) ?? []
    if (instance === undefined || !group?.ending) return
    traffic.note(instance, { kind: 'process', text: group.ending })
    if (!this.restartsLeft) {
      const again = this.restartsLeft === 0 ? `, also after ${MAX_RESTARTS} restarts` : ''
      throw new Stall(
        `The service ${group.ending}${again}.${commands.logExcerpt}`,
        'The command must run the service in the foreground until it gets a signal.',
      )
    }
    this.restartsLeft--
    this.active.delete(instance)
    await this.remove(group)
    this.start(instance)
  }

  private async remove(group: ProcessGroup): Promise<void> {
    const { cluster, traffic, settings } = this.deps
    const { timeoutMs, signal } = settings
    const isLast = this.active.size === 0 && !this.isPaused
    group.kill()
    if (!(await waitFor(() => group.ending !== null && (!isLast || traffic.openConnections === 0), timeoutMs, signal)))
      throw new MillraceError('REQUEST_REFUSED', 'The service is still connected after its process group was killed.', {
        fix: 'Stop it yourself. Then start it directly, not through a container, a daemon or setsid.',
      })
    if (!isLast) return
    await this.expireSessions()
    if (traffic.timeouts.transactionMs > 0 && !(await waitFor(() => this.expireTransactions(), timeoutMs, signal)))
      throw new MillraceError(
        'TIMED_OUT',
        `The test cluster at ${cluster.bootstrap.join()} did not end an open transaction.`,
      )
  }

  /**
   * Advances the clock so that open transactions time out. Resolves with true if all transactions had already
   * completed, in which case all committed output can be read.
   */
  private async expireTransactions(): Promise<boolean> {
    const { cluster, traffic } = this.deps
    const open = await cluster.client.admin.transactions.list({ states: ['Ongoing', 'PrepareCommit', 'PrepareAbort'] })
    if (open.some(({ state }) => state === 'Ongoing')) await cluster.advance(traffic.timeouts.transactionMs)
    return open.length === 0
  }
}
