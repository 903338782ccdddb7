import { type Format, json } from '@millrace/client'
import { any, checkOptions, optionNames } from '../arguments.ts'
import type { Duration } from '../duration.ts'
import type { OperatorFactory } from '../graph/node.ts'
import { expiryStores } from '../steps/expiry.ts'
import { heldStore } from '../steps/held-rows.ts'
import { type ProcessContext, type ProcessStep, type TimerTimes, ProcessOperator } from '../steps/process.ts'
import { plainKeys } from '../task/keys.ts'
import { forState } from '../task/state-format.ts'
import type { StoreSpec } from '../task/store.ts'
import { timerStore } from '../task/timers.ts'
import type { Builder, Origin } from './builder.ts'
import { createExpiry, tableStore } from './table-steps.ts'

/** State whose entries expire. `ttl` is measured in event time from the last `set`. */
export interface ExpiringState<T> {
  readonly format: Format<T>
  readonly ttl: Duration
}

export interface ProcessOptions<K, V, R, S, O> {
  /** Per-key state, with the format in which it is stored: `{ last: json<Order>() }`. */
  readonly state?: { readonly [Name in keyof S]: Format<S[Name]> | ExpiringState<S[Name]> }
  /** Side outputs, with the format of their values. */
  readonly outputs?: { readonly [Name in keyof O]: Format<O[Name]> }
  /** Called for each record. Returns the values for the main output; a generator function can yield them. */
  onRecord(value: V, context: ProcessContext<K, S, O>): Iterable<R> | void
  /** Called when a timer of a key fires. */
  onTimer?(name: string, context: ProcessContext<K, S, O>): Iterable<R> | void
}

/** Options whose types were checked already. */
export interface AnyProcessOptions {
  readonly state?: Readonly<Record<string, Format<unknown> | ExpiringState<unknown>>>
  readonly outputs?: Readonly<Record<string, Format<unknown>>>
  readonly onRecord: ProcessStep['onRecord']
  readonly onTimer?: ProcessStep['onTimer']
}

/**
 * Validates the options of `process`. Unknown options are allowed, because the options may be a class instance with
 * fields of its own.
 */
const PROCESS = optionNames<AnyProcessOptions>(
  { state: any, outputs: any, onRecord: any, onTimer: any },
  { open: true },
)

export function processStep<K, V>(
  builder: Builder,
  origin: Origin<K, V>,
  { name, options }: { readonly name: string; readonly options: AnyProcessOptions },
): { readonly origin: Origin<K, unknown>; readonly outputs: Readonly<Record<string, Origin<K, unknown>>> } {
  checkOptions('stream.process', PROCESS, options)
  const source = builder.ensurePartitioned(origin, name)
  const keys = plainKeys(source.key)
  const states = Object.entries(options.state ?? {}).map(([state, given]) => {
    const store = `${name}-${state}`
    const { format, ttl } = 'ttl' in given ? given : { format: given, ttl: undefined }
    return { state, store, format, expiry: createExpiry(store, ttl) }
  })
  const timerTimes: StoreSpec<K, TimerTimes> = { name: `${name}-timer-times`, keys, value: json(), role: 'internal' }
  const step: ProcessStep = {
    state: Object.fromEntries(states.map(({ state, store, expiry }) => [state, { store, expiry }])),
    timerTimes: timerTimes.name,
    timers: `${name}-timers`,
    // The suffix is not simply `held`, because a user-defined state may have that name.
    held: `${name}-timers-held`,
    outputs: Object.keys(options.outputs ?? {}),
    onRecord: (value, context) => options.onRecord(value, context),
    onTimer: (timer, context) => options.onTimer?.(timer, context),
  }
  const stores: StoreSpec[] = [
    // No record can bring back a field of this state, so it keeps those that an older version does not know.
    ...states.map(({ store, format }) =>
      tableStore(store, { key: source.key, value: forState(format, { keepsRemoved: true }) }),
    ),
    ...states.flatMap(({ expiry }) => expiryStores(expiry, source.key)),
    timerTimes,
    timerStore(step.timers, source.key),
    heldStore(step.held, source.key, source.value),
  ]
  const delayMs = options.onTimer === undefined ? undefined : 0
  const create: OperatorFactory = (context) => new ProcessOperator(context, step).receive
  const input = builder.step({ type: 'process', name, inputs: [source.input], stores, delayMs, create })
  const outputs = Object.entries(options.outputs ?? {}).map(([output, value]) => [
    output,
    { ...source, value, input: { ...input, output } },
  ])
  return { origin: { ...source, input, value: json() }, outputs: Object.fromEntries(outputs) }
}
