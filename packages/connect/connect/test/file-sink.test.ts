import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { fileSink } from '../src/file/file-sink.ts'
import { runSink } from '../src/harness/run-sink.ts'

it('writes text as it is, and anything else as JSON with all digits and entries', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'file-sink-'))
  const file = join(directory, 'out')
  {
    await using run = await runSink(fileSink, { file })
    const values = ['a "text"', { id: 1, time: 1_797_927_022_230_801_000n }, { tags: new Map([['a', 1]]) }]
    await run.put(values.map((value) => ({ topic: 'notes', value: { schema: null, value } })))
  }
  expect(readFileSync(file, 'utf8')).toBe('a "text"\n{"id":1,"time":1797927022230801000}\n{"tags":{"a":1}}\n')
  rmSync(directory, { recursive: true })
})
