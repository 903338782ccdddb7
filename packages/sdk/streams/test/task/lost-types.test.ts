import { json, text } from '@millrace/client'
import { expect, it } from 'vitest'
import { plainKeys } from '../../src/task/keys.ts'
import { TaskStore } from '../../src/task/store.ts'

it.each([
  [{ seen: new Set([1]) }, ['Set']],
  [[{ at: new Date(0) }], ['Date']],
  [{ best: Infinity }, ['Infinity']],
  [{ n: 1, name: undefined, tags: [null] }, []],
])('a JSON store warns once if it cannot preserve %o', (value, lost) => {
  const warnings: string[] = []
  const spec = { name: 'totals', keys: plainKeys(text), value: json(), role: 'table' } as const
  const store = new TaskStore(spec, 'topic', {
    read: () => undefined,
    capacity: 1000,
    warn: (line) => void warnings.push(line),
  })
  for (const key of ['a', 'b']) store.set(key, value, 0)
  store.takeChanges()
  expect(warnings).toEqual(lost.map((type) => expect.stringContaining(`does not preserve ${type}`)))
})
