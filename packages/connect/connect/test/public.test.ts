import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import * as internal from '../src/index.ts'
import * as published from '../src/public.ts'

it('publishes the values that the README lists, which the workspace has under the same names', () => {
  const readme = readFileSync(new URL('../README.md', import.meta.url), 'utf8')
  expect(Object.keys(published).filter((name) => !readme.includes(`\`${name}\``))).toEqual([])
  expect({ ...internal }).toMatchObject({ ...published })
})

it('validates the range of a setting', async () => {
  const connector = {
    kind: 'sink',
    name: 'RangeSink',
    version: '1',
    config: { size: { type: 'INT', doc: 'A size.', min: 1, max: 3 } },
    createTask: () => ({ put: async () => undefined }),
  } as const
  await expect(published.runSink(connector, { size: '0' })).rejects.toThrow('at least 1')
  await expect(published.runSink(connector, { size: '4' })).rejects.toThrow('no more than 3')
  await using _ = await published.runSink(connector, { size: '2' })
})
