import type { Difference } from './differences.ts'

const SHOWN_CHARACTERS = 160

interface Report {
  readonly database: string
  /** The commit of our connector. */
  readonly commit: string
  readonly differences: readonly Difference[]
  /** The number of intended differences, which are not listed. */
  readonly intended: number
}

/** Lists each difference with the topics in which it occurs and the number of affected records. */
export function formatReport({ database, commit, differences, intended }: Report): string {
  const lines = [
    `Debezium and Millrace (commit ${commit}) on ${database}: ${differences.length} differences, and ${intended} that are intended`,
  ]
  const alike = Map.groupBy(differences, ({ path, debezium, millrace }) =>
    [path, short(debezium), short(millrace)].join('\n'),
  )
  for (const found of alike.values()) {
    const [{ path, debezium, millrace } = differences[0]!] = found
    const byCapture = Map.groupBy(found, ({ capture }) => capture)
    lines.push('', path, `  Debezium  ${short(debezium)}`, `  Millrace  ${short(millrace)}`)
    for (const [capture, inside] of byCapture)
      lines.push(
        `  in ${capture}: ${inside.map(({ topic, records }) => `${topic || 'the connector'} (${records})`).join(', ')}`,
      )
  }
  return `${lines.join('\n')}\n`
}

function short(text: string): string {
  const line = text.replaceAll('\n', '\\n')
  return line.length <= SHOWN_CHARACTERS ? line : `${line.slice(0, SHOWN_CHARACTERS)}… (${line.length} characters)`
}
