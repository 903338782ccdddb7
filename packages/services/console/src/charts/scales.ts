import { SIZE_UNITS } from '@millrace/base'
import type { Scale } from './line-chart.ts'

const LEVELS = 3

/** A scale of round numbers up to at least `max`. */
export function numberScale(max: number): Scale {
  const wanted = Math.max(max, LEVELS) / LEVELS
  const size = 10 ** Math.floor(Math.log10(wanted))
  const step = ([1, 2, 4, 5, 10].find((factor) => factor * size >= wanted) ?? 10) * size
  const values = Array.from({ length: LEVELS }, (_, at) => (at + 1) * step)
  return { top: step * LEVELS, levels: values.map((value) => ({ value, text: String(value) })) }
}

/** Returns a scale for up to `max` bytes, labeled in multiples of `unit`. */
export function byteScale(max: number): Scale & { readonly unit: string } {
  const { top, levels } = numberScale(max)
  const power = Math.min(SIZE_UNITS.length - 1, Math.floor(Math.log10(top * 1.001) / 3))
  return {
    top,
    levels: levels.map(({ value }) => ({ value, text: String(Number((value / 1_000 ** power).toPrecision(3))) })),
    unit: SIZE_UNITS[power] as string,
  }
}

export const SHARE_SCALE: Scale = {
  top: 1,
  levels: [
    { value: 0.5, text: '50 %' },
    { value: 1, text: '100 %' },
  ],
}
