import { mergeProblems, NONE, type Problems } from '../comparison.ts'
import { problem } from './compare.ts'
import type { Limits, NumberPart, StringPart } from './parts.ts'

export function compareText(reader: StringPart, writer: StringPart, path: string): Problems {
  const limits = compareLimits(reader.limits, writer.limits, path)
  if (reader.pattern === null || reader.pattern === writer.pattern) return limits
  const type = writer.pattern === null ? 'PATTERN_ADDED' : 'PATTERN_CHANGED'
  return mergeProblems(limits, [problem(type, `${path}/pattern`, `the reader requires the pattern ${reader.pattern}`)])
}

export function compareNumbers(reader: NumberPart, writer: NumberPart, path: string): Problems {
  const found = [
    compareLimits(reader.limits, writer.limits, path),
    compareMultiples(reader, writer, `${path}/multipleOf`),
  ]
  if (reader.whole && !writer.whole)
    found.push([problem('TYPE_NARROWED', path, 'the reader expects integers, the writer allows any number')])
  return mergeProblems(...found)
}

function compareMultiples(reader: NumberPart, writer: NumberPart, path: string): Problems {
  const [now, before] = [reader.multipleOf, writer.multipleOf]
  if (now === null || now === before) return NONE
  const what = `the reader expects multiples of ${now}`
  if (before === null) return [problem('MULTIPLE_OF_ADDED', path, what)]
  if (isMultiple(before, now)) return NONE
  return [problem(isMultiple(now, before) ? 'MULTIPLE_OF_EXPANDED' : 'MULTIPLE_OF_CHANGED', path, what)]
}

/** Whether `large` is a multiple of `small`, allowing for the rounding errors of fractions such as 0.1. */
function isMultiple(large: number, small: number): boolean {
  const quotient = large / small
  return Math.abs(quotient - Math.round(quotient)) < 4 * Number.EPSILON * Math.abs(quotient)
}

/** Checks that the reader has not added or tightened a limit. */
export function compareLimits(reader: Limits, writer: Limits, path: string): Problems {
  return Object.entries(reader).flatMap(([keyword, now]) => {
    const before = writer[keyword]
    const isMin = /min/i.test(keyword)
    if (before !== undefined && (isMin ? now <= before : now >= before)) return []
    const change = before === undefined ? 'ADDED' : isMin ? 'INCREASED' : 'DECREASED'
    const type = `${keyword.replaceAll(/[A-Z]/g, '_$&').toUpperCase()}_${change}`
    const what = `the reader requires ${keyword} ${now}, the writer ${before === undefined ? 'has no such limit' : before}`
    return [problem(type, `${path}/${keyword}`, what)]
  })
}
