import { type argument, durationLiteral, MillraceError } from '@millrace/base'
import { any, checkOptions, optionNames } from '../arguments.ts'
import { type Duration, durationMs, positiveMs } from '../duration.ts'
import type { Settings, StepNode } from '../graph/node.ts'
import { type CalendarOptions, CalendarWindows, UNIT_MS } from '../steps/calendar-windows.ts'
import { type Emit, fixedWindows, windowQueryResult, type WindowStep } from '../steps/fixed-windows.ts'
import { SESSION_LAYOUT, type SessionNode, SessionOperator } from '../steps/session-windows.ts'
import { slideLayout, type SlideNode, SlidingOperator } from '../steps/sliding-windows.ts'
import { evenWindows } from '../steps/window-bounds.ts'
import { plainKeys, windowKeys } from '../task/keys.ts'
import type { StoreSpec } from '../task/store.ts'
import { itemsIn, withParts } from '../task/time-tree.ts'
import { timerStore } from '../task/timers.ts'
import { type AnyAggregates, combine, type States, statesFormat } from './aggregates.ts'
import type { Builder, Origin } from './builder.ts'

/** A duration, or a number of calendar months: `'1mo'`. */
export type WindowSize = Duration | `${number}mo`

interface Lateness {
  /** The grace period: how long after its end a window still accepts records. Default: 0. */
  readonly late?: Duration
}

interface Aligned extends Lateness {
  /**
   * Aligns the windows so that one of them starts at this time. Default: 1970-01-01T00:00Z, so that hourly windows
   * start on the hour.
   */
  readonly align?: Date | number
  /**
   * A time zone, such as `Europe/Berlin`. Windows of whole hours, days or months follow its clocks, even across
   * daylight saving changes. Default: UTC.
   */
  readonly zone?: string
}

/** The window type. The start is inclusive and the end exclusive; in sliding windows both are inclusive. */
export type WindowOptions =
  | (Aligned & {
      /** The size of consecutive windows that do not overlap. */
      readonly tumbling: WindowSize
    })
  | (Aligned & {
      /** The size of windows that start at intervals of `every`. A record can be in several. */
      readonly hopping: WindowSize
      /** The time between the starts of two hopping windows. */
      readonly every: WindowSize
    })
  | (Lateness & {
      /**
       * The size of a window that slides continuously over time. Each time a record enters or leaves it, the new
       * content counts as a separate window.
       */
      readonly sliding: Duration
    })
  | (Lateness & {
      /** The inactivity gap: records that are at most this far apart belong to one session. */
      readonly session: Duration
    })

type FixedOptions = Exclude<WindowOptions, { readonly sliding: Duration } | { readonly session: Duration }>

type WindowNames = 'tumbling' | 'hopping' | 'every' | 'sliding' | 'session' | 'late' | 'align' | 'zone'
export const WINDOW: argument.Validator = optionNames<Record<WindowNames, unknown>>({
  tumbling: any,
  hopping: any,
  every: any,
  sliding: any,
  session: any,
  late: any,
  align: any,
  zone: any,
})

export interface EmitOptions<E extends Emit = Emit> {
  /**
   * When results are emitted. `onChange` emits an updated result after each record. `onClose` emits one result per
   * window, when the watermark reaches the window's end plus `late`. This option is required, because either default
   * would surprise some users.
   */
  readonly emit: E
}

const EMIT = optionNames<EmitOptions>({ emit: any })

/** Displays an intersection as a single type. */
type Flat<T> = { [Name in keyof T]: T[Name] }

/** The result of a window: its key, its bounds in milliseconds since 1970, and the aggregates. */
export type WindowResult<K, R> = Flat<{ readonly key: K; readonly start: number; readonly end: number } & R>

/**
 * When session windows merge, the result for the merged session supersedes earlier results. `replaces` lists the window
 * bounds of those earlier results.
 */
export interface Replaces {
  readonly replaces: readonly { readonly start: number; readonly end: number }[]
}

export type IfGrowing<W, E> = [W, E] extends [{ readonly session: Duration }, 'onChange'] ? Replaces : unknown

/** Adds a windowed aggregation step. The returned `Origin` keeps the key and value formats of the input. */
export function windowStep<K, V>(
  builder: Builder,
  origin: Origin<K, V>,
  call: { name: string; window: WindowOptions; aggregates: AnyAggregates; options: EmitOptions },
): Origin<K, V> {
  const { name, window, aggregates, options } = call
  checkOptions('window.aggregate', EMIT, options)
  const { emit } = options
  checkEmit(name, emit)
  const kind = windowKind(name, window)
  const combined = combine(name, aggregates, kind.needs)
  for (const taken of ['key', 'start', 'end', 'replaces'])
    if (combined.names.includes(taken))
      throw invalid(
        `step ${name}: an aggregate cannot be named ${taken}`,
        'Results have a field of this name. Choose another one.',
      )
  const source = builder.ensurePartitioned(origin, name)
  const lateMs = durationMs(window.late ?? 0, 'late')
  const step: WindowStep = { store: name, timers: `${name}-timers`, combined, lateMs, emit }
  const store = kind.store(source, step)
  const input = builder.step({
    type: 'aggregate',
    name,
    inputs: [source.input],
    stores: [store, timerStore(step.timers, source.key), ...(store.parts === undefined ? [] : [store.parts.store])],
    settings: { ...kind.settings, late: durationLiteral(lateMs), emit, aggregates: combined.names.join(', ') },
    kinds: combined.kinds,
    lateMs,
    // Final results are emitted when the grace period is over.
    delayMs: emit === 'onClose' ? lateMs + kind.gapMs : undefined,
    create: kind.create(step),
  })
  return { ...source, input }
}

/** What differs between the window types. */
interface WindowKind {
  readonly settings: Settings
  readonly needs: readonly 'merge'[]
  /** How long after its last record a window of this kind may still grow. */
  readonly gapMs: number
  readonly store: (origin: Origin<unknown, unknown>, step: WindowStep) => StoreSpec
  readonly create: (step: WindowStep) => StepNode['create']
}

function windowKind(name: string, options: WindowOptions): WindowKind {
  const found = (['tumbling', 'hopping', 'sliding', 'session'] as const).filter((kind) => kind in options)
  if (found.length !== 1)
    throw invalid(
      `step ${name}: a window must have exactly one type, not ${found.length === 0 ? 'none' : found.join(' and ')}`,
      "Specify one of tumbling, hopping, sliding and session, as in { tumbling: '1h' }.",
    )
  if ('zone' in options && ('sliding' in options || 'session' in options))
    throw invalid(
      `step ${name}: ${found[0]} windows do not support zone`,
      'Remove it: the records determine their bounds.',
    )
  if ('sliding' in options) {
    const sizeMs = durationMs(options.sliding, 'sliding')
    return {
      settings: { sliding: durationLiteral(sizeMs) },
      needs: ['merge'],
      gapMs: 0,
      store: slideStore,
      create: (step) => (context) => new SlidingOperator(context, step, sizeMs).receive,
    }
  }
  if ('session' in options) {
    const gapMs = positiveMs(options.session, 'session')
    return {
      settings: { session: durationLiteral(gapMs) },
      needs: ['merge'],
      gapMs,
      store: sessionStore,
      create: (step) => (context) => new SessionOperator(context, step, gapMs).receive,
    }
  }
  return { ...fixedKind(name, options), needs: [], gapMs: 0, store: fixedStore }
}

function fixedKind(name: string, options: FixedOptions): Pick<WindowKind, 'settings' | 'create'> {
  const size = 'tumbling' in options ? toLength(options.tumbling, 'tumbling') : toLength(options.hopping, 'hopping')
  const every = 'every' in options ? toLength(options.every, 'every') : size
  if (every.isMonths !== size.isMonths)
    throw invalid(
      `step ${name}: windows of ${size.text} cannot start every ${every.text}`,
      "Give both in months, as in { hopping: '3mo', every: '1mo' }, or neither.",
    )
  if (every.ms > size.ms)
    throw invalid(
      `step ${name}: windows of ${size.text} every ${every.text} would skip records`,
      'Set `every` to at most the window size.',
    )
  const alignMs = Number(options.align ?? 0)
  if (!Number.isSafeInteger(alignMs) || Number.isNaN(new Date(alignMs).getTime()))
    throw invalid(`step ${name}: align must be a timestamp`, 'Pass a Date or milliseconds since 1970.')
  const lengths: Settings = every.ms === size.ms ? { tumbling: size.text } : { hopping: size.text, every: every.text }
  if (options.zone === undefined && !size.isMonths)
    return {
      settings: alignMs % every.ms === 0 ? lengths : { ...lengths, align: alignMs },
      create: (step) => fixedWindows(step, evenWindows(size.ms, every.ms, alignMs)),
    }
  const { zone = 'UTC' } = options
  const isAligned = options.align !== undefined
  const bounds = calendarWindows(name, { ...inUnits(name, size, every), zone, ...(isAligned && { alignMs }) })
  const settings = { ...lengths, zone, ...(isAligned && { align: alignMs }) }
  return { settings, create: (step) => fixedWindows(step, bounds) }
}

/** The size of windows, or the distance between them. For months, `ms` is their mean length. */
interface Length {
  readonly ms: number
  readonly isMonths: boolean
  readonly text: string
}

function toLength(given: WindowSize, what: string): Length {
  if (typeof given === 'string' && given.endsWith('mo')) {
    if (/^[1-9]\d{0,3}mo$/.test(given)) return { ms: parseInt(given) * UNIT_MS.months, isMonths: true, text: given }
    throw invalid(
      `${what} must be from 1 to 9999 whole months, not ${JSON.stringify(given)}`,
      "Use a size such as '1mo'.",
    )
  }
  const ms = positiveMs(given as Duration, what)
  return { ms, isMonths: false, text: durationLiteral(ms) }
}

function inUnits(name: string, size: Length, every: Length): Pick<CalendarOptions, 'unit' | 'size' | 'every'> {
  const isDays = size.ms % UNIT_MS.days === 0 && every.ms % UNIT_MS.days === 0
  const unit = size.isMonths ? 'months' : isDays ? 'days' : 'hours'
  // Where the clocks skip an hour, two hopping windows of hours would have the same start or end.
  if (unit === 'hours' && (size.ms % UNIT_MS.hours !== 0 || every.ms !== size.ms))
    throw invalid(
      `step ${name}: windows with a zone must span whole hours, and hopping ones whole days`,
      "Use a size such as '6h', '1d' or '1mo', or remove `zone`: `align` shifts the start of other windows.",
    )
  return { unit, size: size.ms / UNIT_MS[unit], every: every.ms / UNIT_MS[unit] }
}

function calendarWindows(name: string, options: CalendarOptions): CalendarWindows {
  if (typeof Temporal === 'undefined')
    throw invalid(
      `step ${name}: windows with a zone or of months need Temporal, which this runtime lacks`,
      'Use an official build of Node 26, or the latest Bun or Deno.',
    )
  try {
    return new CalendarWindows(options)
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
    throw invalid(
      `step ${name}: unknown time zone ${JSON.stringify(options.zone)}`,
      "Use a name of the IANA database, such as 'Europe/Berlin'.",
    )
  }
}

function fixedStore({ key, value }: Origin<unknown, unknown>, { store, combined }: WindowStep): StoreSpec {
  return {
    name: store,
    keys: windowKeys(key),
    value: statesFormat<States>(combined, value, (states) => [states]),
    shown: windowQueryResult(combined),
    role: 'windows',
  }
}

function sessionStore({ key, value }: Origin<unknown, unknown>, { store, combined }: WindowStep): StoreSpec {
  const shown = (root: SessionNode, parts: readonly unknown[]): unknown => {
    const open = itemsIn([root, ...parts], SESSION_LAYOUT).filter(({ isClosed }) => !isClosed)
    return open.length === 0
      ? undefined
      : open.map(({ start, end, states }) => ({ start, end, ...combined.result(states) }))
  }
  const format = statesFormat<SessionNode>(combined, value, (node) =>
    'children' in node ? [] : node.map(({ states }) => states),
  )
  return withParts({ name: store, keys: plainKeys(key), value: format, shown, role: 'table' })
}

function slideStore({ key, value }: Origin<unknown, unknown>, { store, combined }: WindowStep): StoreSpec {
  const shown = (root: SlideNode, parts: readonly unknown[]): unknown => {
    const instants = itemsIn([root, ...parts], slideLayout(combined))
    return instants.length === 0
      ? undefined
      : instants.map(({ time, states }) => ({ time, ...combined.result(states) }))
  }
  const format = statesFormat<SlideNode>(combined, value, (node) =>
    'children' in node
      ? node.children.flatMap(({ summary }) => (summary === undefined ? [] : [summary]))
      : node.instants.map(({ states }) => states),
  )
  return withParts({ name: store, keys: plainKeys(key), value: format, shown, role: 'table' })
}

function checkEmit(name: string, emit: unknown): void {
  if (emit !== 'onChange' && emit !== 'onClose')
    throw invalid(
      `step ${name}: emit must be 'onChange' or 'onClose', not ${JSON.stringify(emit)}`,
      "Choose 'onClose' for one final result per window, or 'onChange' for a result after each record.",
    )
}

function invalid(message: string, fix: string): MillraceError {
  return new MillraceError('CONFIG_INVALID', message, { fix })
}
