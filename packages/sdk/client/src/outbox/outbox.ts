import { ErrorCode, MillraceError } from '@millrace/base'
import { CLOSE_OPTIONS, CloseDeadline, closeOnAbort, type CloseOptions, closingSignal } from '../closing.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { ClientDeps } from '../dead-letters/topic-scan.ts'
import { ClosedError } from '../errors.ts'
import { decide, DependencyError, type FailurePolicy, scopeOf } from '../failure-scope.ts'
import { type Health, HealthMonitor } from '../health/monitor.ts'
import { check, validOrDefaults, withDefaults } from '../options.ts'
import type { Producer } from '../producer/producer.ts'
import { RecordEncoder } from '../records/encoder.ts'
import { RecordValidator } from '../records/record-checks.ts'
import type { Data } from '../records/record.ts'
import { backoff, orAborted } from '../retry.ts'
import { causes } from '../security/authorization-error.ts'
import { describeThrown } from '../thrown.ts'
import { sleep } from '../world.ts'
import {
  ADD_ARGUMENTS,
  OUTBOX_DEFAULTS,
  OUTBOX_OPTIONS,
  type OutboxDatabase,
  type OutboxOptions,
  type OutboxRecord,
  type OutboxSettings,
} from './options.ts'
import { Publisher } from './publisher.ts'
import { OutboxTable, RENEWALS_PER_LEASE } from './table.ts'

const RETRY = { backoffMs: 100, backoffMaxMs: 3_000 }
/** The relay never gives up a row, and outlasts a rotation of passwords or ACLs. */
const POLICY: FailurePolicy = { attempts: Infinity, exhausted: 'stop', denied: 'wait' }
const CLOSE_TIMEOUT_MS = 10_000

interface OutboxDeps {
  readonly client: ClientDeps
  readonly cluster: Cluster
  readonly whenClosed: () => void
}

/**
 * A transactional outbox in PostgreSQL. `add` stores a record with the application's own changes, and `run` publishes
 * it exactly once. Any number of instances may run. A lease makes one of them active, but correctness does not depend
 * on the lease, because the cluster fences every instance except the latest.
 */
export class Outbox<K = Data, V = Data> implements AsyncDisposable {
  private readonly deps: OutboxDeps
  private readonly settings: OutboxSettings
  private readonly table: OutboxTable
  private readonly validator: RecordValidator
  private readonly encoder: RecordEncoder<K, V>
  private readonly monitor: HealthMonitor
  private readonly closing = new AbortController()
  /** Aborted when the relay or its client is closed. */
  private readonly signal: AbortSignal
  /** Aborted when `close` has timed out. */
  private readonly abandoned = new AbortController()
  private readonly closeLimit: CloseDeadline
  private readonly forgetSignal: () => void
  private running: Promise<void> | null = null
  private problem: string | null = 'starting'
  private failure: { readonly error: unknown } | null = null
  private failures = 0

  /** Called by `client.outbox`. */
  constructor(deps: OutboxDeps, options: OutboxOptions<K, V>) {
    check('client.outbox', OUTBOX_OPTIONS, options)
    this.deps = deps
    this.signal = closingSignal(this.closing, deps.cluster.signal)
    this.settings = withDefaults(OUTBOX_DEFAULTS, options)
    this.table = new OutboxTable(deps.cluster, this.settings)
    this.validator = new RecordValidator(options)
    this.encoder = new RecordEncoder(options)
    this.monitor = new HealthMonitor(deps.cluster, {
      name: `outbox ${options.name}`,
      sample: () => ({ failure: this.failure, notReady: this.problem }),
    })
    this.closeLimit = new CloseDeadline(deps.cluster.world, () => this.abandoned.abort())
    this.forgetSignal = closeOnAbort(options.signal, () => void this.close())
  }

  /** The SQL statement that creates the outbox's tables unless they exist. Run it at startup or in a migration. */
  get schema(): string {
    return this.table.schema
  }

  /**
   * Inserts a record through the connection of an open transaction. It is published if that transaction commits. Call
   * this after changing the row that the key stands for, so that the row's lock orders the records of the key.
   */
  async add(connection: OutboxDatabase, record: OutboxRecord<K, V>): Promise<void> {
    check('outbox.add', ADD_ARGUMENTS, { connection, record })
    this.validator.check(record)
    const encoded = await this.encoder.encode(record)
    if (encoded instanceof Error) throw encoded
    await this.table.insert(connection, encoded)
  }

  /**
   * Runs the relay until it is closed. Failures of the database or the cluster are logged and retried, and no row is
   * ever skipped. Rejects with `MillraceError` CONFIG_INVALID if the name does not fit the table or the cluster, and
   * with the brokers' error if they refuse the options of the producer.
   */
  run(): Promise<void> {
    return (this.running ??= this.relay())
  }

  /** The relay is ready while it publishes or stands by, and live unless `run` has rejected. */
  health(): Health {
    return this.monitor.health()
  }

  /** Finishes the current transaction, by default within 10 s, and hands over to another instance. Never rejects. */
  async close(options: CloseOptions = {}): Promise<void> {
    this.closeLimit.add(validOrDefaults('outbox.close', CLOSE_OPTIONS, options).timeoutMs ?? CLOSE_TIMEOUT_MS)
    this.closing.abort()
    this.monitor.close()
    this.forgetSignal()
    await this.running?.catch(() => undefined)
    this.closeLimit.end()
    this.deps.whenClosed()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  private async relay(): Promise<void> {
    const { world } = this.deps.cluster
    const { signal } = this
    while (!signal.aborted)
      try {
        const outboxId = await orAborted(this.table.acquire(), this.abandoned.signal)
        if (outboxId === null) this.problem = null
        else await this.lead(outboxId)
        await sleep(world, this.settings.leaseMs / RENEWALS_PER_LEASE, signal)
      } catch (error) {
        if (!signal.aborted) this.report(error)
        await sleep(world, backoff({ ...RETRY, world }, this.failures++), signal)
      }
  }

  /** Publishes until the lease is lost, something fails or the relay is closed. Then any instance may take over. */
  private async lead(outboxId: string): Promise<void> {
    const { table, settings } = this
    const { name, batchRows } = settings
    const ended = new AbortController()
    const signal = AbortSignal.any([ended.signal, this.signal])
    // The records have no trace of their own, and must keep a `traceparent` header that the application has stored.
    const producer = this.deps.client.producer({
      ...settings.producer,
      transactionalId: name,
      injectTraceContext: false,
    })
    const publisher = new Publisher({ ...this.deps, options: { signal }, table, producer, name, batchRows, outboxId })
    const renewing = this.renew(outboxId, producer, ended.signal).then(() => ended.abort())
    try {
      await orAborted(this.publish(publisher, signal), this.abandoned.signal)
    } finally {
      ended.abort()
      await producer.close({ timeoutMs: 0 })
      const releasing = renewing.then(() => table.release())
      // A lease that cannot be released expires.
      await orAborted(releasing, this.abandoned.signal).catch(() => undefined)
    }
  }

  private async publish(publisher: Publisher, signal: AbortSignal): Promise<void> {
    await publisher.recover()
    while (!signal.aborted) {
      const count = await publisher.publish()
      this.problem = null
      this.failures = 0
      if (count === 0) await sleep(this.deps.cluster.world, this.settings.pollMs, signal)
    }
  }

  /**
   * Renews the lease, also during a slow transaction. Resolves when that fails. While the producer waits for a broker,
   * the lease is left to expire, because another instance may be able to reach that broker.
   */
  private async renew(outboxId: string, producer: Producer, signal: AbortSignal): Promise<void> {
    for (;;) {
      await sleep(this.deps.cluster.world, this.settings.leaseMs / RENEWALS_PER_LEASE, signal)
      if (signal.aborted) return
      const { ready, reason } = producer.health()
      if (!ready) this.problem ??= reason
      else if ((await this.table.acquire().catch(() => null)) !== outboxId) return
    }
  }

  /** Logs an error, or throws it if a retry cannot help. */
  private report(error: unknown): void {
    if (decide(forRelay(error), this.failures + 1, POLICY).action === 'stop') {
      this.failure = { error }
      throw error
    }
    const { fix } = (error ?? {}) as { readonly fix?: string | null }
    const problem = `retrying: ${describeThrown(error).message}${fix ? ` (${fix})` : ''}`
    this.problem = problem
    this.deps.cluster.warn('MILLRACE_OUTBOX_WAITS', `outbox ${this.settings.name}`, () => problem)
  }
}

/**
 * Gives a failure the scope that it has for a relay. The next attempt has a new producer, which does not care whether
 * the last one was fenced, closed or in doubt. A rejected row depends on its repair, because it must not be skipped.
 */
function forRelay(error: unknown): unknown {
  if (error instanceof MillraceError && error.code === 'CONFIG_INVALID') return { failureScope: 'process' }
  const isOfProducer = (failure: unknown): boolean => {
    const { code, maybeCommitted } = Object(failure) as Record<string, unknown>
    if (code === ErrorCode.PRODUCER_FENCED || maybeCommitted === true || failure instanceof ClosedError) return true
    return failure instanceof Error && causes(failure).some(isOfProducer)
  }
  return scopeOf(error) === 'process' && !isOfProducer(error) ? error : new DependencyError('The relay waits.')
}
