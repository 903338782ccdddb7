import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { Scenario } from './scenario.ts'

const DIRECTORY = join(import.meta.dirname, 'scenarios')

/**
 * Replays a transcript. Lines that begin with # are explanations, and each block has commands, a line of four dashes,
 * and the expected output. MILLRACE_REWRITE=1 overwrites the expected output, so review the diff before you commit it.
 */
function replay(text: string): string {
  const scenario = new Scenario()
  const blocks = text.trimEnd().split(/\n\n+/)
  return `${blocks.map((block) => replayBlock(scenario, block)).join('\n\n')}\n`
}

function replayBlock(scenario: Scenario, block: string): string {
  const [asked = ''] = block.split(/^----$/m)
  const lines = asked.trimEnd().split('\n')
  const happened: string[] = []
  const commands = lines.filter((line) => !line.startsWith('#') && line.trim() !== '')
  for (const command of commands) happened.push(...scenario.run(command))
  if (commands.length === 0) return lines.join('\n')
  return [...lines, '----', ...(happened.length === 0 ? ['ok'] : happened)].join('\n')
}

function title(file: string): string {
  return file.replace(/^\d+-/, '').replace('.txt', '').replaceAll('-', ' ')
}

describe('replication scenarios', () => {
  const files = readdirSync(DIRECTORY).filter((name) => name.endsWith('.txt'))
  it.each(files.map((file) => ({ file, title: title(file) })))('$title', ({ file }) => {
    const path = join(DIRECTORY, file)
    if (process.env['MILLRACE_REWRITE'] === '1') writeFileSync(path, replay(readFileSync(path, 'utf8')))
    const text = readFileSync(path, 'utf8')
    expect(replay(text)).toBe(text)
  })
})
