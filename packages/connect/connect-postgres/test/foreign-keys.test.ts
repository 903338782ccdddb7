import { expect, it } from 'vitest'
import { type ForeignKey, ForeignKeys } from '../src/tables/foreign-keys.ts'

function key(child: number, parent: number, cascades = true): ForeignKey {
  return { child, parent, cascades, childPath: ['public', `t${child}`] }
}

it('sorts parents first, also across tables that are not read', () => {
  const keys = new ForeignKeys([key(1, 2), key(2, 3, false), key(3, 3)])
  expect(keys.parentsFirst([1, 4, 3], (id) => id)).toEqual([4, 3, 1])
})

it('sorts a cycle by its cascading keys', () => {
  const keys = new ForeignKeys([key(1, 2), key(2, 1, false)])
  expect(keys.parentsFirst([1, 2], (id) => id)).toEqual([2, 1])
  expect(keys.dependents(2)).toEqual([['public', 't1']])
})

it('finds no dependents through cycles, or keys that do not cascade', () => {
  const keys = new ForeignKeys([key(1, 1), key(2, 1), key(3, 2), key(1, 3), key(4, 1, false), key(5, 1)])
  expect(keys.dependents(1)).toEqual([['public', 't5']])
})
