import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { Scenario } from './scenario.ts'

const DIRECTORY = join(import.meta.dirname, 'scenarios')

/**
 * Replays a transcript. Each block has comments (#), commands, four dashes and the expected output. `0-4 #2 in [0-9]`
 * means the second delivery of records 0 to 4, sent in the batch with offsets 0 to 9. Set MILLRACE_REWRITE=1 to update
 * the expected output.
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

/** Derives a test title from a file name. Rule numbers refer to docs/internals/share-groups.md. */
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
