import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { Scenario } from './scenario.ts'

const DIRECTORY = join(import.meta.dirname, 'scenarios')

/**
 * A block of a transcript has explanations (#), commands, four dashes, and what happened. `0-4 #2 in [0-9]` means the records 0 to 4 in their
 * second delivery, sent in the batch with the offsets 0 to 9. MILLRACE_REWRITE=1 writes what happens now into the files.
 */
function replay(text: string): string {
  const scenario = new Scenario()
  const replayBlock = (block: string): string => {
    const lines = (block.split(/^----$/m)[0] as string).trimEnd().split('\n')
    const happened = lines.filter((line) => !line.startsWith('#')).flatMap((line) => scenario.run(line))
    return [...lines, '----', ...(happened.length === 0 ? ['nothing'] : happened)].join('\n')
  }
  return `${text.trimEnd().split(/\n\n+/).map(replayBlock).join('\n\n')}\n`
}

/** The numbers of the rules are those of docs/internals/share-groups.md. */
function titleOf(file: string): string {
  return file
    .replace('.txt', '')
    .replace(/^rule-0?(\d+)/, 'rule $1:')
    .replaceAll('-', ' ')
}

describe('share partition scenarios', () => {
  it.each(readdirSync(DIRECTORY).map((file) => [titleOf(file), file]))('%s', (_, file) => {
    const path = join(DIRECTORY, file)
    if (process.env['MILLRACE_REWRITE'] === '1') writeFileSync(path, replay(readFileSync(path, 'utf8')))
    const text = readFileSync(path, 'utf8')
    expect(replay(text)).toBe(text)
  })
})
