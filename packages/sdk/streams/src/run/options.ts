import { argument, type Logger, MillraceError } from '@millrace/base'
import { refusedSecurity } from '@millrace/client/internal'
import { any, anyOr, checkOptions, optionNames } from '../arguments.ts'
import { type Duration, durationMs, positiveMs } from '../duration.ts'
import { type Connection, resolveConnection, STREAMS_CONNECTION_FIELDS, type StreamsConnection } from './connection.ts'
import type { PeerSettings } from './state/query-peers.ts'
import { DirectoryStorage, type SnapshotStorage } from './state/snapshot-storage.ts'
import { WarningLog, withReasons } from './worker-log.ts'
import type { World } from './world.ts'

/** Snapshots of the state, so that a worker without local state replays only the tail of the changelog. */
export interface SnapshotOptions {
  /** A directory that all workers share, or another storage, such as S3 with `@millrace/streams-s3`. */
  readonly to: string | SnapshotStorage
  /**
   * How often each task takes a snapshot. Default: 10 minutes. The maximum is 12 hours: changelogs retain tombstones
   * for only a day, so a restore from a day-old snapshot could miss deletions.
   */
  readonly every?: Duration
}

/** How the workers of an application forward queries to each other. */
export interface QueryOptions {
  /** The address or name of this machine at which the other workers reach it. The worker listens only there. */
  readonly host: string
  /** The port on which the worker listens. Default: any free one. */
  readonly port?: number
  /**
   * A random text of at least 16 characters that all workers share. It authenticates and encrypts the queries. To
   * rotate it, pass a list: the first is used, and all are accepted.
   */
  readonly secret: string | readonly string[]
}

/** Options of `app.run`. */
export interface RunOptions extends StreamsConnection {
  /** The state directory. Each task has a subdirectory in it. Workers on one machine can share it. */
  readonly stateDir: string
  /**
   * - `exactlyOnce`, the default: results, state and offsets are committed in one transaction. Consumers must read
   *   committed records only.
   * - `atLeastOnce`: results are visible earlier. After a crash, the records since the last commit are reprocessed, and
   *   counted twice.
   */
  readonly guarantee?: 'exactlyOnce' | 'atLeastOnce'
  /** The commit interval. Default: 100 ms. */
  readonly commitInterval?: Duration
  /**
   * What to do when a record, window or timer cannot be decoded, processed or written. `fail`, the default, stops the
   * worker. `skip` drops the failed item and continues. `{ deadLetter: 'topic' }` writes the original record to that
   * topic, with the error in its headers.
   */
  readonly onError?: 'fail' | 'skip' | { readonly deadLetter: string }
  /** Where to resume if the next records of an input were deleted before they were processed. Default: `fail`. */
  readonly onOutOfRange?: 'fail' | 'earliest' | 'latest'
  /**
   * The event time from which a new or reset application processes its streams. It is stored, and applies to all later
   * runs. What fills tables and the right side of `asOf` is read in full. Default: the beginning.
   */
  readonly from?: Date | number
  /**
   * With `end`, the worker processes what the inputs hold at its start, emits the windows that have ended by then, and
   * closes. It must be the only worker. Default: it runs until it is closed.
   */
  readonly until?: 'end'
  /**
   * The names of removed steps whose state may be discarded. If a new application version removes a stateful step that
   * is not listed here, the worker refuses to start.
   */
  readonly dropState?: readonly string[]
  /**
   * The tables that keep the rows which their topics lack, after a downtime in which tombstones may have expired. By
   * default, the worker stops if it cannot tell such a row from a deleted one.
   */
  readonly keepRows?: readonly string[]
  /** Has no effect. The worker always stops or waits where results could be wrong. */
  readonly strictGuards?: boolean
  /**
   * The number of standby replicas per task. A standby is a copy of the task's state on another worker, which lets that
   * worker take over immediately. Each standby costs disk space and CPU time. Default: 0.
   */
  readonly standbys?: number
  /**
   * Saves snapshots of the state, so that a worker without local state replays less of the changelog. Default: none.
   */
  readonly snapshots?: SnapshotOptions
  /**
   * The URL at which other processes can reach this worker, such as `http://10.0.0.5:8080`. Any worker's `locate`
   * returns this URL for the keys that this worker owns.
   */
  readonly address?: string
  /**
   * Lets this worker answer queries for all keys, by forwarding them to their owners. Default: the worker listens on no
   * port, and reads only its own tasks.
   */
  readonly queries?: QueryOptions
  /**
   * How long an interactive query waits for a task that is starting or moving. With 0 it does not wait. Default: 30 s.
   */
  readonly queryTimeout?: Duration
  /**
   * The session timeout: other workers take over the tasks of a worker that has sent no heartbeat for this long.
   * Default: 10 s.
   */
  readonly sessionTimeout?: Duration
  /**
   * How long a stopping task waits for its pending `mapAsync` or `predict` calls. The timeout restarts whenever a call
   * completes. If it expires, the task stops without committing, and the task's next owner reprocesses the records.
   * Default: 20 s.
   */
  readonly closeTimeout?: Duration
  /** How long a task may have work without making progress before `health().live` is false. Default: 5 minutes. */
  readonly stallTimeout?: Duration
  /**
   * Receives the worker's log messages, such as errors after which it retries. A pino logger works. Default: warnings
   * and errors go to `process.emitWarning`.
   */
  readonly log?: Logger
  /**
   * A replacement clock for tests, in milliseconds since 1970. It drives timers and the detection of idle inputs. If
   * you pass a test cluster, `cluster.advance` moves the time. Default: the system clock.
   */
  readonly clock?: { now(): number }
}

/** Options of `app.check`. It accepts and ignores the other options of `app.run`. */
export type CheckOptions = Pick<RunOptions, keyof StreamsConnection | 'dropState' | 'strictGuards'>

type Defaulted =
  | 'stateDir'
  | 'guarantee'
  | 'onError'
  | 'onOutOfRange'
  | 'dropState'
  | 'keepRows'
  | 'standbys'
  | 'address'
  | 'log'

export interface RunSettings extends Required<Pick<RunOptions, Defaulted>> {
  readonly connection: Connection
  readonly clock: { now(): number } | null
  readonly snapshots: { readonly storage: SnapshotStorage; readonly everyMs: number } | null
  readonly deadLetterTopic: string | null
  readonly queries?: PeerSettings | undefined
  readonly from?: number | undefined
  readonly until?: 'end' | undefined
  readonly commitMs: number
  readonly sessionTimeoutMs: number
  readonly closeTimeoutMs: number
  readonly stallTimeoutMs: number
  readonly queryTimeoutMs: number
}

const RUN = optionNames<RunOptions>(
  {
    ...STREAMS_CONNECTION_FIELDS,
    stateDir: any,
    guarantee: any,
    commitInterval: any,
    onError: anyOr(optionNames<{ readonly deadLetter: string }>({ deadLetter: any })),
    onOutOfRange: any,
    from: any,
    until: argument.optional(argument.oneOf('end')),
    dropState: any,
    keepRows: any,
    strictGuards: argument.optional(argument.flag),
    standbys: any,
    snapshots: anyOr(optionNames<SnapshotOptions>({ to: any, every: any })),
    address: any,
    queries: anyOr(optionNames<QueryOptions>({ host: any, port: any, secret: any })),
    queryTimeout: any,
    sessionTimeout: any,
    closeTimeout: any,
    stallTimeout: any,
    log: any,
    clock: any,
  },
  {
    refusal: refusedSecurity,
    instead: { brokers: 'use bootstrap', signal: 'call close() of the worker', stallTimeoutMs: 'use stallTimeout' },
  },
)

const CHOICES = {
  guarantee: ['exactlyOnce', 'atLeastOnce'],
  onOutOfRange: ['fail', 'earliest', 'latest'],
} as const

/** Validates the options and applies their defaults. Throws `MillraceError` CONFIG_INVALID for invalid options. */
export function runSettings(world: World, options: RunOptions, application: string): RunSettings {
  const { connection, dropState } = checkSettings(options, 'app.run')
  const { stateDir, commitInterval = 100, sessionTimeout = '10s', closeTimeout = '20s' } = options
  if (typeof stateDir !== 'string' || stateDir === '') throw invalid('stateDir', 'the path of a directory', stateDir)
  const settings = {
    connection,
    stateDir,
    guarantee: options.guarantee ?? 'exactlyOnce',
    onError: options.onError ?? 'fail',
    onOutOfRange: options.onOutOfRange ?? 'fail',
    dropState,
    keepRows: [options.keepRows ?? []].flat(),
    standbys: options.standbys ?? 0,
    snapshots: options.snapshots === undefined ? null : snapshotSettings(options.snapshots),
    address: options.address ?? '',
    queries: options.queries === undefined ? undefined : peerSettings(options.queries),
    log: options.log ? withReasons(options.log) : new WarningLog(world, application),
    clock: options.clock ?? null,
    commitMs: positiveMs(commitInterval, 'commitInterval'),
    sessionTimeoutMs: positiveMs(sessionTimeout, 'sessionTimeout'),
    closeTimeoutMs: positiveMs(closeTimeout, 'closeTimeout'),
    stallTimeoutMs: positiveMs(options.stallTimeout ?? '5m', 'stallTimeout'),
    queryTimeoutMs: durationMs(options.queryTimeout ?? '30s', 'queryTimeout'),
  }
  for (const name of ['guarantee', 'onOutOfRange'] as const)
    if (!(CHOICES[name] as readonly string[]).includes(settings[name]))
      throw invalid(name, CHOICES[name].join(' or '), settings[name])
  const { onError, standbys } = settings
  if (!Number.isSafeInteger(standbys) || standbys < 0) throw invalid('standbys', 'a number of workers', standbys)
  if (settings.clock !== null && typeof settings.clock.now !== 'function')
    throw invalid('clock', 'an object with now()', settings.clock)
  if (typeof settings.address !== 'string') throw invalid('address', 'a text', settings.address)
  if (onError !== 'fail' && onError !== 'skip' && typeof onError?.deadLetter !== 'string')
    throw invalid('onError', "fail, skip or { deadLetter: 'topic' }", onError)
  const range = { from: startTime(options.from, settings.clock?.now() ?? world.wallMs()), until: options.until }
  return { ...settings, ...range, deadLetterTopic: typeof onError === 'object' ? onError.deadLetter : null }
}

function startTime(given: RunOptions['from'], now: number): number | undefined {
  const from = given instanceof Date ? given.getTime() : given
  if (from === undefined || (Number.isSafeInteger(from) && from >= 0 && from <= now)) return from
  throw invalid('from', 'a past time, as a Date or in milliseconds since 1970', given)
}

/** Validates the options that `app.check` and `app.run` share. Throws `MillraceError` CONFIG_INVALID. */
export function checkSettings(
  options: CheckOptions,
  call = 'app.check',
): Pick<RunSettings, 'connection' | 'dropState'> {
  checkOptions(call, RUN, options)
  const { dropState = [] } = options
  return { connection: resolveConnection(options, call), dropState: [dropState].flat() }
}

const MAX_BETWEEN_SNAPSHOTS_MS = 12 * 3_600_000

function snapshotSettings(given: SnapshotOptions): NonNullable<RunSettings['snapshots']> {
  if (typeof given !== 'object' || given === null)
    throw invalid('snapshots', "an object such as { to: '/mnt/snapshots' }", given)
  const { to, every = '10m' } = given
  const isStorage = typeof to === 'object' && to !== null && typeof to.put === 'function'
  if (!isStorage && (typeof to !== 'string' || to === '')) throw invalid('snapshots.to', 'a directory or a storage', to)
  const everyMs = positiveMs(every, 'snapshots.every')
  if (everyMs > MAX_BETWEEN_SNAPSHOTS_MS) throw invalid('snapshots.every', 'at most 12h', every)
  return { storage: typeof to === 'string' ? new DirectoryStorage(to) : to, everyMs }
}

const MIN_SECRET_LENGTH = 16

function peerSettings(given: QueryOptions): PeerSettings {
  const { host, port = 0, secret } = Object(given) as QueryOptions
  const secrets = [secret].flat()
  // The message must not show the value.
  if (secrets.length === 0 || secrets.some((own) => typeof own !== 'string' || own.length < MIN_SECRET_LENGTH))
    throw new MillraceError(
      'CONFIG_INVALID',
      `app.run: queries.secret must be a text of at least ${MIN_SECRET_LENGTH} characters`,
      { fix: 'Create one with "openssl rand -hex 32", and give it to all workers.' },
    )
  if (typeof host !== 'string' || ['', '0.0.0.0', '::'].includes(host))
    throw invalid('queries.host', 'the address at which other workers reach this one', host)
  if (!Number.isInteger(port) || port < 0 || port > 65_535) throw invalid('queries.port', 'from 0 to 65535', port)
  return { host, port, secrets }
}

function invalid(name: string, expected: string, given: unknown): MillraceError {
  return new MillraceError('CONFIG_INVALID', `app.run: ${name} must be ${expected}, not ${JSON.stringify(given)}`)
}
