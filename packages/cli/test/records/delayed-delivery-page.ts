// The parts of docs/develop/delayed-delivery.md that tests run.
import { readFileSync } from 'node:fs'

const PAGE = readFileSync(new URL('../../../../docs/develop/delayed-delivery.md', import.meta.url), 'utf8')

function manualSection(heading: string): string {
  const [, rest] = PAGE.split(`\n## ${heading}\n`)
  if (rest === undefined) throw new Error(`The page has no section "${heading}".`)
  return rest.split('\n## ')[0] as string
}

/** The first code block of a section. */
export function manualCode(heading: string): string {
  return /^```\w+\n(.*?)^```$/ms.exec(manualSection(heading))?.[1] ?? ''
}

/** The arguments of each `millrace` command of a section. */
export function manualCommands(heading: string): string[][] {
  return Array.from(manualSection(heading).matchAll(/^millrace ([^#\n]*)/gm), ([, line = '']) =>
    Array.from(line.matchAll(/'([^']*)'|\S+/g), ([word, quoted]) => quoted ?? word),
  )
}
