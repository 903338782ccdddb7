import { type Client, type ConnectionOptions, createClient, findAuthorizationError } from '@millrace/client'
import { pause } from '../clients/client-context.ts'

const POLL_INTERVAL_MS = 250
const CALL_MS = 5_000
/**
 * How long the cluster must look healthy without interruption. One check is not enough, because a broker briefly
 * reports stale state after a network partition or pause.
 */
const STEADY_MS = 2_000
/** A demoted broker with at most this lag keeps up with its leaders. */
const MAX_LAG_MS = 2_000

export interface HealthOptions {
  readonly bootstrap: readonly string[]
  readonly connection?: Partial<ConnectionOptions>
  /** The number of brokers that must run. */
  readonly brokers: number
  /** Only internal topics and topics with this prefix are checked. */
  readonly prefix: string
  /**
   * Whether to promote a demoted broker that is well again. Otherwise it counts as in sync. Waiting for its readmission
   * is no option, because that takes twice as long after each fault.
   */
  readonly promotes?: boolean
  /** Called once if the login may not see demotions. The checks go on, because older logins lack that ACL. */
  readonly onDenied?: (error: Error) => void
}

/** Checks a cluster's health from a client's point of view. */
export class Health implements AsyncDisposable {
  private readonly client: Client
  private readonly options: HealthOptions
  private wasDenied = false

  constructor(options: HealthOptions) {
    const { bootstrap, connection } = options
    const timeouts = { requestTimeoutMs: CALL_MS, retryTimeoutMs: CALL_MS }
    this.client = createClient({ ...connection, bootstrap, clientId: 'chaos-health', ...timeouts })
    this.options = options
  }

  /**
   * Resolves with null once all brokers are running and all replicas are in sync. If the signal is aborted first,
   * resolves with a description of what is still wrong.
   */
  async waitUntilHealthy(signal: AbortSignal): Promise<string | null> {
    for (let sinceMs: number | null = null; ;) {
      const missing = await this.missing().catch((error: Error) => error.message)
      sinceMs = missing === null ? (sinceMs ?? performance.now()) : null
      if (sinceMs !== null && performance.now() - sinceMs >= STEADY_MS) return null
      if (signal.aborted) return missing ?? 'the replicas have not been in sync long enough'
      await pause({ signal }, POLL_INTERVAL_MS)
    }
  }

  /** Verifies the clients' topics. Resolves with the problem, or null if all replicas are intact and equal. */
  async verify(signal: AbortSignal): Promise<string | null> {
    const { admin } = this.client
    const topics = (await admin.listTopics({ signal })).filter(({ name }) => name.startsWith(this.options.prefix))
    const results = await Promise.all(topics.map(({ name }) => admin.integrity.verify(name, { signal })))
    const bad = results.flat().find(({ status }) => status !== 'intact' && status !== 'repaired')
    return bad === undefined ? null : `partition ${bad.partition} of topic ${bad.topic} is ${bad.status}`
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close({ timeoutMs: 1_000 })
  }

  private async missing(): Promise<string | null> {
    const { admin } = this.client
    const { brokers: needed, prefix, promotes = false } = this.options
    const { brokers } = await admin.describeCluster({ timeoutMs: CALL_MS })
    if (brokers.length < needed) return `${brokers.length} of ${needed} brokers are running`
    const recovered = await this.recoveredBrokers()
    if (promotes && recovered.length > 0) {
      await admin.health.promote(recovered, { timeoutMs: CALL_MS })
      return `broker ${recovered.join(', ')} was still demoted`
    }
    const topics = await admin.listTopics({ timeoutMs: CALL_MS })
    for (const { name, partitions } of topics.filter(({ name }) => name.startsWith(prefix) || name.startsWith('__')))
      for (const [partition, { leader, replicas, isr }] of partitions.entries()) {
        if (leader < 0) return `partition ${partition} of topic ${name} has no leader`
        if (replicas.some((id) => !isr.includes(id) && !recovered.includes(id)))
          return `partition ${partition} of topic ${name} has ${isr.length} of ${replicas.length} replicas in sync`
      }
    return null
  }

  /** Returns the demoted brokers that are no longer slow, and keep up. Without the ACL to ask, there are none. */
  private async recoveredBrokers(): Promise<readonly number[]> {
    const health = await this.client.admin.health.describe({ timeoutMs: CALL_MS }).catch(this.reportDenial)
    const brokers = health?.brokers.filter(({ isRunning, suspect }) => isRunning && !suspect) ?? []
    return brokers.filter(({ demotion }) => (demotion?.lagMs ?? Infinity) <= MAX_LAG_MS).map(({ id }) => id)
  }

  private readonly reportDenial = (error: unknown): null => {
    const denial = findAuthorizationError(error)
    if (denial !== null && !this.wasDenied) this.options.onDenied?.(denial)
    this.wasDenied ||= denial !== null
    return null
  }
}
