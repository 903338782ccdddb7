import { expect, it } from 'vitest'
import { pluralize, listText } from '../../src/index.ts'

it('one thing is counted as one', () =>
  expect([pluralize(1, 'group'), pluralize(1_217, 'group')]).toEqual(['1 group', '1,217 groups']))

it('the last item of a list follows "and"', () =>
  expect([[], [1], [1, 2, 3]].map(listText)).toEqual(['', '1', '1, 2 and 3']))
