import { ErrorCode } from '@millrace/base'
import type { Connection } from '../cluster/connection.ts'
import { KafkaError } from '../errors.ts'
import { AuthorizationError } from '../security/authorization-error.ts'
import { sleep } from '../world.ts'
import { type ConfigDeps, ISOLATION_LEVEL, isRefusal, type ShareGroupConfig } from './group-config.ts'

const READ_COMMITTED = 'read_committed'
const RETRY_MS = 2_000

/**
 * Enforces `committedOnly`. The isolation level of a share group is a config of the group, and its default delivers the
 * records of aborted transactions. A worker therefore fetches only from leaders that know a level for the group.
 */
export class CommittedJobs {
  /** Why the worker waits before it joins, or null. */
  wait: string | null = null
  private readonly deps: ConfigDeps
  private readonly config: ShareGroupConfig
  /** The brokers that are known to have the group's `share.isolation.level`. */
  private readonly confirmed = new Set<number>()

  constructor(deps: ConfigDeps, config: ShareGroupConfig) {
    this.deps = deps
    this.config = config
  }

  /** Called before the worker joins. Sets the level, and waits for as long as the brokers refuse. */
  async prepare(): Promise<void> {
    const { cluster, signal } = this.deps
    while (!signal.aborted)
      try {
        await this.config.setDefault(ISOLATION_LEVEL, READ_COMMITTED)
        this.wait = null
        return
      } catch (error) {
        if (!isRefusal(error)) throw error
        const problem = this.explain(error)
        if (problem !== this.wait) cluster.world.warn('MILLRACE_QUEUE_CONFIG', problem)
        this.wait = problem
        await sleep(cluster.world, RETRY_MS, signal)
      }
  }

  /**
   * Returns null if this leader may be fetched from now. Otherwise checks the leader's config, and returns a promise
   * that rejects with a retriable error if fetching is not safe yet.
   */
  beforeFetch(leader: number, connection: Connection): Promise<void> | null {
    if (!this.config.isSet(ISOLATION_LEVEL)) this.confirmed.clear()
    if (this.confirmed.has(leader)) return null
    return this.config.confirm(connection, ISOLATION_LEVEL, READ_COMMITTED).then(
      () => void this.confirmed.add(leader),
      (error: unknown) => {
        if (!isRefusal(error)) throw error
        throw new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, `broker ${leader}`, this.explain(error))
      },
    )
  }

  private explain(error: KafkaError): string {
    const what = `group ${this.deps.group} waits until it can set ${ISOLATION_LEVEL}, so that it runs no job of an aborted transaction (committedOnly: false accepts such jobs)`
    // Suggest `alter-configs`, which implies `describe-configs`, so that a single grant is enough.
    if (error instanceof AuthorizationError) return error.with({ what, operation: 'alter-configs' }).message
    return `${what}: ${error.message}`
  }
}
