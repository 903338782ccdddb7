import { durationLiteral } from '@millrace/base'
import { type Format, json } from '@millrace/client'
import { any, checkOptions, optionNames } from '../arguments.ts'
import { type Duration, durationMs, positiveMs } from '../duration.ts'
import { distinct, type DistinctStep } from '../steps/distinct.ts'
import { type IdKey, idKeys } from '../task/keys.ts'
import { timerStore } from '../task/timers.ts'
import type { Builder, Origin } from './builder.ts'

/** The options of `distinct`. */
export interface DistinctOptions {
  /** How far apart the event times of two records with the same ID can be for them to count as one event. */
  readonly within: Duration
  /**
   * The grace period: how far a record can be behind the watermark and still pass. IDs are stored for `within` plus
   * `late`. Default: `within`.
   */
  readonly late?: Duration
}

const DISTINCT = optionNames<DistinctOptions>({ within: any, late: any })

export function distinctStep<K, V>(
  builder: Builder,
  origin: Origin<K, V>,
  { name, idOf, options }: { name: string; idOf: DistinctStep['idOf']; options: DistinctOptions },
): Origin<K, V> {
  checkOptions('stream.distinct', DISTINCT, options)
  const withinMs = positiveMs(options.within, 'within')
  const lateMs = durationMs(options.late ?? withinMs, 'late')
  const source = builder.ensurePartitioned(origin, name)
  const keys = idKeys(source.key)
  const timerKey: Format<IdKey<K>> = {
    encode: (key, { topic }) => keys.encode(key, { topic, part: 'key' }),
    decode: (bytes, { topic }) => keys.decode(bytes, { topic, part: 'key' }),
  }
  const step = { store: name, timers: `${name}-timers`, idOf, withinMs }
  const input = builder.step({
    type: 'distinct',
    name,
    inputs: [source.input],
    // An ID is written after the state of later steps. A crash between the two would otherwise lose its record.
    stores: [
      { name, keys, value: json(), role: 'internal', writeOrder: 'last' },
      { ...timerStore(step.timers, timerKey), timerKey: (at) => (at as IdKey).key },
    ],
    settings: { within: durationLiteral(withinMs), late: durationLiteral(lateMs) },
    lateMs,
    create: distinct(step),
  })
  return { ...source, input }
}
