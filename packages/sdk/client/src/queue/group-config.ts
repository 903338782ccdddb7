import { ErrorCode } from '@millrace/base'
import { DescribeConfigsApi } from '@millrace/protocol'
import { AdminCall, AdminCalls } from '../admin/calls.ts'
import { alterConfigs, settingsRequest } from '../admin/configs.ts'
import { unwrapOne } from '../admin/outcomes.ts'
import { checkResponse } from '../cluster/check-response.ts'
import { type Cluster, UNKNOWN_TOPIC_TIMEOUT_MS } from '../cluster/cluster.ts'
import type { ConnectionPool } from '../cluster/connection-pool.ts'
import type { Connection } from '../cluster/connection.ts'
import { KafkaError } from '../errors.ts'
import { withDeadline } from '../retry.ts'
import { sleep } from '../world.ts'

export const OFFSET_RESET = 'share.auto.offset.reset'
export const ISOLATION_LEVEL = 'share.isolation.level'
const DELIVERY_LIMIT = 'share.delivery.count.limit'
const BROKER_LIMIT = `group.${DELIVERY_LIMIT}`
const RENEW = 'share.renew.acknowledge.enable'
const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'
const GROUP_CONFIGS = [OFFSET_RESET, ISOLATION_LEVEL, DELIVERY_LIMIT, RENEW, DEAD_LETTER_TOPIC]
/** The config source of a value that is set on a group. */
const GROUP_SOURCE = 8
const DEFAULT_DELIVERY_LIMIT = 5
const REFRESH_MS = 30_000
/** The default `maxAgeMs` of `refresh`. It is also how long `refresh` waits for the brokers to respond. */
const FRESH_MS = 1_000

export interface ConfigDeps {
  readonly cluster: Cluster
  readonly pool: ConnectionPool
  readonly group: string
  readonly signal: AbortSignal
}

/** The share group configs that a worker needs. They are read separately, because the share group APIs omit them. */
export class ShareGroupConfig {
  mayRenew = true
  /** The topic to which the broker writes rejected records, or null if the broker discards them. */
  deadLetterTopic: string | null = null
  /** The configs that were explicitly set on the group, according to the last response. */
  private own: ReadonlySet<string> = new Set()
  private readonly deps: ConfigDeps
  private readonly call: AdminCall
  /** The group's own delivery limit, or null if none is reported. Apache Kafka 4.2 has only a broker-level limit. */
  private groupLimit: number | null = null
  private brokerLimit: number | null = null
  /** Whether the worker has already warned that it cannot read the configs. */
  private isUnreadable = false
  private lastRefresh = { sentMs: Number.NEGATIVE_INFINITY, done: Promise.resolve() }

  constructor(deps: ConfigDeps) {
    const { cluster, pool, signal } = deps
    this.deps = deps
    this.call = new AdminCall(new AdminCalls(cluster, pool), cluster.retryPolicy(signal))
  }

  /** The maximum number of deliveries. The broker drops a record that is not accepted or rejected by then. */
  get deliveryLimit(): number {
    return this.groupLimit ?? this.brokerLimit ?? DEFAULT_DELIVERY_LIMIT
  }

  /** False while `deliveryLimit` is only assumed. */
  get isLimitKnown(): boolean {
    return (this.groupLimit ?? this.brokerLimit) !== null
  }

  /** Reads the configs. Warns if the brokers refuse, and rejects if they do not respond. */
  async start(): Promise<void> {
    await this.call.retry(`group ${this.deps.group}`, () => this.readAll())
  }

  /** Sets a config, unless the group has a value of its own. Rejects if the brokers refuse to read or to set it. */
  async setDefault(name: string, value: string): Promise<void> {
    const { group } = this.deps
    if ((await this.call.retry(`group ${group}`, () => this.read())).has(name)) return
    unwrapOne(await alterConfigs(this.call, [{ type: 'group', name: group, changes: { [name]: value } }]))
  }

  /** Whether the last response has reported the config as explicitly set on the group. */
  isSet(name: string): boolean {
    return this.own.has(name)
  }

  /**
   * Resolves if the broker on this connection reports the config as explicitly set on the group, and otherwise rejects
   * with a retriable error. Usually the broker's metadata is just lagging, but someone may have removed the config, so
   * it is set again.
   */
  async confirm(connection: Connection, name: string, value: string): Promise<void> {
    if ((await this.read(connection)).has(name)) return
    await this.setDefault(name, value)
    const problem = `the leader does not know ${name} of the group yet`
    throw new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, `group ${this.deps.group}`, problem)
  }

  /** Keeps the configs up to date until the signal is aborted. Never rejects. */
  async follow(): Promise<void> {
    const { cluster, signal } = this.deps
    for (;;) {
      await sleep(cluster.world, REFRESH_MS, signal)
      if (signal.aborted) return
      await this.readAll().catch(() => undefined)
    }
  }

  /**
   * Rereads the configs if they are older than `maxAgeMs`. Keeps the old values if the response is slow. Never rejects.
   */
  refresh(maxAgeMs = FRESH_MS): Promise<void> {
    const sentMs = this.deps.cluster.world.now()
    if (sentMs - this.lastRefresh.sentMs >= maxAgeMs)
      this.lastRefresh = { sentMs, done: this.wait(this.read(), FRESH_MS) }
    return this.lastRefresh.done
  }

  /** Reads the group and broker configs. Warns if the brokers refuse, but only once for consecutive refusals. */
  private async readAll(): Promise<void> {
    const { cluster, group } = this.deps
    try {
      await this.read()
      await this.readBrokerLimit()
      this.isUnreadable = false
    } catch (error) {
      if (!isRefusal(error)) throw error
      const effect = this.isLimitKnown
        ? 'keeps the values that it has'
        : `assumes that ${DELIVERY_LIMIT} is ${DEFAULT_DELIVERY_LIMIT}, and retries failed jobs itself instead of releasing them`
      const problem = `group ${group}: this worker cannot read the configs, so it ${effect}: ${error.message}`
      if (!this.isUnreadable) cluster.world.warn('MILLRACE_QUEUE_CONFIG', problem)
      this.isUnreadable = true
    }
  }

  /** Reads the group's configs, from any broker unless a connection is given. */
  private async read(connection?: Connection): Promise<ReadonlySet<string>> {
    const { group } = this.deps
    const request = settingsRequest({ type: 'group', name: group }, GROUP_CONFIGS)
    const { results } = await (connection?.send(DescribeConfigsApi, request) ??
      this.call.sendToAny(DescribeConfigsApi, request))
    checkResponse(results[0], `group ${group}`)
    const configs = new Map(results[0]?.configs.map((config) => [config.name, config]))
    this.groupLimit = Number(configs.get(DELIVERY_LIMIT)?.value) || null
    this.mayRenew = configs.get(RENEW)?.value?.toLowerCase() !== 'false'
    this.deadLetterTopic = configs.get(DEAD_LETTER_TOPIC)?.value || null
    this.own = new Set(GROUP_CONFIGS.filter((name) => configs.get(name)?.configSource === GROUP_SOURCE))
    return this.own
  }

  /**
   * Reads every broker's delivery limit and keeps the lowest, because the limits can differ during a rolling restart.
   * Rejects if a broker refuses the request.
   */
  private async readBrokerLimit(): Promise<void> {
    const { cluster } = this.deps
    if (this.groupLimit !== null) return
    if (cluster.brokerIds.length === 0) await this.call.retry('brokers', () => cluster.refreshBrokers())
    const limits: number[] = []
    const errors: unknown[] = []
    const ask = async (broker: number): Promise<void> => {
      const request = settingsRequest({ type: 'broker', name: `${broker}` }, [BROKER_LIMIT])
      const { results } = await this.call.sendToBroker(broker, DescribeConfigsApi, request)
      checkResponse(results[0], `broker ${broker}`)
      limits.push(Number(results[0]?.configs[0]?.value) || DEFAULT_DELIVERY_LIMIT)
    }
    const asking = cluster.brokerIds.map((broker) => ask(broker).catch((error: unknown) => errors.push(error)))
    await this.wait(Promise.all(asking), UNKNOWN_TOPIC_TIMEOUT_MS)
    if (limits.length > 0) this.brokerLimit = Math.min(...limits)
    const refusal = errors.find(isRefusal)
    if (refusal !== undefined) throw refusal
  }

  /** Resolves when the work has ended in any way, after `timeoutMs`, or when the signal is aborted. */
  private async wait(work: Promise<unknown>, timeoutMs: number): Promise<void> {
    const { cluster, signal } = this.deps
    const { world } = cluster
    const limit = { world, deadline: world.now() + timeoutMs, signal, problem: 'a broker did not respond' }
    await withDeadline(work, limit).catch(() => undefined)
  }
}

/** Whether an error is a definite refusal by the brokers, which a retry would not change. */
export function isRefusal(error: unknown): error is KafkaError {
  return error instanceof KafkaError && !error.retriable && error.code !== ErrorCode.UNKNOWN_SERVER_ERROR
}
