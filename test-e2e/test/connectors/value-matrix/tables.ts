// Formats the results of the matrix, and compares them with the files that record them.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import type { Schema } from '../../../../packages/connect/connect/src/index.ts'
import type { Outcomes, Sample } from './samples.ts'

const MANUAL = join(import.meta.dirname, '../../../../docs/reference/connect/types.md')
const REFUSALS = join(import.meta.dirname, 'refusals.txt')

/** Checks the text below a heading, or replaces it if WRITE_MATRIX is set. */
function checkSection(file: string, heading: string, lines: readonly string[]): void {
  const sections = readFileSync(file, 'utf8').split(/\n(?=## )/)
  const at = sections.findIndex((section) => section.startsWith(`## ${heading}\n`))
  const text = `## ${heading}\n\n${lines.join('\n')}\n`
  if (process.env['WRITE_MATRIX'])
    writeFileSync(file, (at < 0 ? [...sections, text] : sections.with(at, text)).join('\n'))
  else expect(text, `${file} differs. To rewrite it, run this test with WRITE_MATRIX=1`).toBe(sections[at])
}

const list = (items: readonly string[]): string => [...new Set(items)].join(', ')

function typeName({ type, name, values }: Schema): string {
  return name?.split('.').at(-1) ?? (type === 'array' ? `${typeName(values!)}[]` : type)
}

const code = (type: string): string => `\`${type.replace(/\('.*| [A-Z].*/, '')}\``

/** Checks the manual's tables of a database: the record types, and the values that these cannot hold. */
export function checkManual(heading: string, samples: readonly Sample[], { refusals }: Outcomes): void {
  const mapped = Array.from(
    Map.groupBy(samples, ({ cell }) => cell.type),
    ([type, own]) => {
      const names = (route: string): string =>
        list(
          own.filter(({ routes }) => routes.includes(route)).map(({ schema }) => `\`${typeName(schema!)}\``),
        ).replace(', ', ' or ')
      return { type, record: `${names('log default')} | ${names('table default')}` }
    },
  ).filter(({ type }) => !type.endsWith('[]') || /^(integer|box)/.test(type))
  const losses = refusals.filter(({ route }) => /^(log|table) default > source$/.test(route))
  const byProblem = Map.groupBy(losses, ({ message }) =>
    message
      .replace(/^\S+ /, '')
      .replace(/ To accept the nearest value.*/, '')
      .replace(/^-?Infinity/, 'NaN')
      .replace(/[\w.]+\.\w+(=\w+)?/g, (word) => (/^\d/.test(word) ? word : `\`${word}\``)),
  )
  checkSection(MANUAL, heading, [
    '| Column | Change data capture | JDBC source |',
    '|---|---|---|',
    ...Array.from(
      Map.groupBy(mapped, ({ record }) => record),
      ([record, own]) => `| ${list(own.map(({ type }) => code(type)))} | ${record} |`,
    ),
    '',
    '| Column | Source | Error |',
    '|---|---|---|',
    ...Array.from(
      byProblem,
      ([problem, own]) =>
        `| ${list(own.map(({ cell }) => code(cell.type)))} | ${list(own.map(({ route }) => (route.startsWith('log') ? 'CDC' : 'JDBC')))} | ${problem} |`,
    ),
  ])
}

/** Checks where each value is refused, and on how many routes, so that refusing more does not go unnoticed. */
export function checkRefusals(server: string, { refusals }: Outcomes): void {
  const byCell = Map.groupBy(
    refusals.toSorted((one, other) => one.cell.id - other.cell.id),
    ({ cell }) => cell,
  )
  const lines = Array.from(byCell, ([{ type, sql }, own]) => {
    const stages = Map.groupBy(own, ({ route }) => route.split(' > ').at(-1))
    return `${type} ${sql.slice(0, 40)}: ${list(Array.from(stages, ([stage, same]) => `${stage} ${same.length}`))}`
  })
  checkSection(REFUSALS, server, lines)
}
