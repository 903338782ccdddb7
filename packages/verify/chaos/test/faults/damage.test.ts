import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { SeededRandom } from '@millrace/runtime'
import { damageFiles } from '../../src/faults/damage.ts'

const FILES = [
  't-0/0.log',
  't-0/0.index',
  't-1/0.log',
  'replication-offset-checkpoint',
  '__cluster_metadata/raft/log-1/3.log',
  'meta.properties',
]
const SIZE = 10_000

it('damages one or two files in one place, and names them', () => {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-damage-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const seen = new Set<string>()
  for (let seed = 1; seed <= 40; seed++) {
    for (const name of FILES) {
      mkdirSync(join(directory, name, '..'), { recursive: true })
      writeFileSync(join(directory, name), Buffer.alloc(SIZE))
    }
    const damaged = damageFiles(directory, new SeededRandom(`seed ${seed}`))
    const changed = FILES.filter((name) => !readFileSync(join(directory, name)).equals(Buffer.alloc(SIZE)))
    expect(damaged.map((text) => text.slice(0, text.indexOf(' '))).toSorted()).toEqual(changed.toSorted())
    expect([1, 2]).toContain(changed.length)
    for (const name of changed) {
      seen.add(name)
      const bytes = readFileSync(join(directory, name))
      const positions = Array.from(bytes.keys()).filter((at) => bytes[at] !== 0)
      expect(positions.length <= 2 || (positions.at(-1) as number) - (positions[0] as number) < 4_096).toBe(true)
    }
  }
  expect([...seen].toSorted()).toEqual(FILES.filter((name) => name !== 'meta.properties').toSorted())
})
