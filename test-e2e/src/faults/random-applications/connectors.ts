import { CAPTURED, type ConnectorStatus, WITH_TARGET } from './application.ts'
import { type Draw, pick, type Settings, type Side, type World } from './dialect.ts'
import type { Journal } from './journal.ts'
import { rest } from './retry.ts'
import type { Replay } from './replay.ts'
import { FILES, DIRECTORIES } from './tree.ts'
import type { Workers } from './workers.ts'

const KINDS = ['source', 'sink'] as const
type Kind = (typeof KINDS)[number]

const TICK_MS = 250
const MAX_ABSENCE_MS = 8_000

/** Schemas are enabled, because the sink needs them to know the units of time values. */
export const CONVERTER: Settings = {
  'value.converter': 'JsonConverter',
  'value.converter.schemas.enable': 'true',
  'value.converter.decimal.format': 'NUMERIC',
}

/** Settings to vary at random. None of them may affect the final contents of the topics or the target. */
const HABITS: Readonly<Record<Kind, readonly Settings[]>> = {
  source: [
    {},
    { 'heartbeat.interval.ms': '500' },
    { 'provide.transaction.metadata': 'true' },
    { 'producer.override.linger.ms': '50' },
  ],
  sink: [{}, { 'tasks.max': '2' }, { 'batch.size': '100' }],
}

export function topicOf({ name, schema }: World, table: string): string {
  return `${name}.${schema}.${table === FILES ? DIRECTORIES : table}`
}

export function jdbcConnection(world: World, to: Side): Settings {
  return {
    'connection.url': world.jdbcUrl(to),
    'connection.user': world.source['database.user'] ?? '',
    'connection.password': world.source['database.password'] ?? '',
  }
}

/** Returns the settings of a sink that applies change events to the target's tables of the same names. */
export function upsertingSink(world: World): Settings {
  return {
    'connector.class': 'jdbc-sink',
    ...jdbcConnection(world, 'target'),
    'table.name.format': '${source.table}',
    'insert.mode': 'upsert',
    'pk.mode': 'record_key',
    'delete.enabled': 'true',
  }
}

export interface ConnectorsOptions {
  readonly world: World
  readonly workers: Workers
  readonly replay: Replay
  readonly journal: Journal
  readonly draw: Draw
}

/** Manages an application's source and sink connectors, and sends them random administrative requests. */
export class Connectors implements ConnectorStatus {
  isStreaming = false
  private readonly options: ConnectorsOptions
  /** The chance, out of 1,000, that each iteration of `operate` sends an admin request. */
  private readonly orderShare: number
  /**
   * Connector settings that stay fixed for the run. Without a table list, the source also reads the shadow tables of
   * online schema changes.
   */
  private readonly lasting: Settings
  private creation: Promise<unknown> | null = null
  private away: Kind | null = null
  private isLoaded = false

  constructor(options: ConnectorsOptions) {
    this.options = options
    const { draw, world } = options
    this.orderShare = pick(draw, [0, 15, 50])
    const list = { 'table.include.list': CAPTURED.map((table) => `${world.schema}.${table}`).join() }
    this.lasting = { ...pick(draw, [list, {}]), ...pick(draw, world.dialect.sourceHabits) }
  }

  get situation(): string | null {
    const { replay, workers } = this.options
    if (this.away === 'source') return 'while the source was stopped or paused'
    if (workers.disturbed !== null) return 'while a worker was killed or paused'
    return replay.isInSnapshot ? 'during a snapshot' : null
  }

  expectLoad(): void {
    this.isLoaded = true
  }

  /** Creates the connectors in the background. `operate` reports any error. */
  create(): void {
    this.creation = Promise.all(KINDS.map((kind) => this.configure(kind)))
    this.creation.catch(() => undefined)
  }

  /** Sends admin requests until `signal` aborts, and leaves both connectors running. */
  async operate(signal: AbortSignal): Promise<void> {
    const { draw } = this.options
    while (!signal.aborted) {
      await rest(TICK_MS, signal)
      if (this.creation === null) continue
      await this.creation
      this.isStreaming ||= await this.hasCommittedChange()
      // If a large transaction is being streamed, restart the source connector now, because that is when a restart is
      // most likely to expose a bug.
      const interrupts = this.isLoaded && this.orderShare > 0
      this.isLoaded = false
      if (interrupts) await this.restart('source')
      else if (draw(1_000) < this.orderShare) await this.order(pick(draw, ['source', ...KINDS]), signal)
    }
    await this.creation
  }

  /** Returns the status, offsets or config of both connectors. */
  describe(what: 'status' | 'offsets' | 'config'): Promise<unknown[]> {
    return Promise.all(KINDS.map((kind) => this.ask(kind, 'GET', `/${what}`)))
  }

  /** The errors of the tasks that have failed. */
  async failures(): Promise<readonly string[]> {
    const states = (await this.describe('status')) as { name: string; tasks?: { trace?: string }[] }[]
    return states.flatMap(({ name, tasks = [] }) =>
      tasks.flatMap(({ trace }) => (trace === undefined ? [] : `failed ${name}: ${trace.split('\n')[0]}`)),
    )
  }

  async delete(): Promise<void> {
    for (const kind of KINDS) await this.ask(kind, 'DELETE', '')
  }

  private async hasCommittedChange(): Promise<boolean> {
    if (!this.options.replay.hasChanges) return false
    const answer = (await this.ask('source', 'GET', '/offsets')) as { offsets?: { offset: Settings | null }[] }
    const positions = (answer.offsets ?? []).flatMap(({ offset }) =>
      offset?.['lsn'] || offset?.['file'] ? [offset] : [],
    )
    return positions.length > 0 && positions.every((offset) => !offset['snapshot'])
  }

  private async order(kind: Kind, signal: AbortSignal): Promise<void> {
    const { draw, journal } = this.options
    const order = pick(draw, ['pause', 'stop', 'stop', 'restart', 'configure'] as const)
    if (order === 'restart') return this.restart(kind)
    journal.event(`orders: ${order} the ${kind}`)
    if (order === 'configure') return this.configure(kind)
    await this.ask(kind, 'PUT', `/${order}`)
    this.away = kind
    await rest(draw(MAX_ABSENCE_MS), signal)
    this.away = null
    journal.write(`-- resume the ${kind}`)
    await this.ask(kind, 'PUT', '/resume')
  }

  private async restart(kind: Kind): Promise<void> {
    this.options.journal.event(`orders: restart the ${kind}`)
    await this.ask(kind, 'POST', '/restart?includeTasks=true')
  }

  private async configure(kind: Kind): Promise<void> {
    const { draw, journal } = this.options
    const habit = pick(draw, HABITS[kind])
    journal.write(`-- the ${kind} gets ${JSON.stringify(habit)}`)
    await this.ask(kind, 'PUT', '/config', { ...CONVERTER, ...this[kind](), ...habit })
  }

  private source(): Settings {
    const { world } = this.options
    return {
      ...world.source,
      'topic.prefix': world.name,
      'skipped.operations': 'none',
      ...this.lasting,
      transforms: 'tree',
      'transforms.tree.type': 'RegexRouter',
      'transforms.tree.regex': `(.*)\\.${FILES}`,
      'transforms.tree.replacement': `$1.${DIRECTORIES}`,
    }
  }

  private sink(): Settings {
    const { world } = this.options
    return {
      ...upsertingSink(world),
      topics: [...new Set(WITH_TARGET.map((table) => topicOf(world, table)))].join(),
      'truncate.enabled': 'true',
      'consumer.override.isolation.level': 'read_committed',
    }
  }

  private ask(kind: Kind, method: string, path: string, body?: object): Promise<unknown> {
    const { workers, world } = this.options
    return workers.ask(method, `/connectors/${world.name}-${kind}${path}`, body)
  }
}
