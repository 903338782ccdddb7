import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Difference } from './differences.ts'

interface IntendedDifference {
  readonly pattern: RegExp
  readonly reason: string
}

/** The intended differences. Each line has the form `DATABASE TOPIC PATH: REASON`, with `*` as a wildcard. */
const INTENDED: readonly IntendedDifference[] = readFileSync(join(import.meta.dirname, 'intended.txt'), 'utf8')
  .split('\n')
  .filter((line) => line.includes(': '))
  .map((line) => {
    const [names = '', ...reason] = line.split(': ')
    const parts = names.split('*').map((part) => part.replaceAll(/[.+?^${}()|[\]\\]/g, '\\$&'))
    return { pattern: new RegExp(`^${parts.join('.*')}$`), reason: reason.join(': ') }
  })

/** Why a difference is intended; null if it is not. */
export function reasonFor(database: string, { topic, path }: Difference): string | null {
  return INTENDED.find(({ pattern }) => pattern.test(`${database} ${topic} ${path}`))?.reason ?? null
}
