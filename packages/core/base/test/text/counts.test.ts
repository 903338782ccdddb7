import { expect, it } from 'vitest'
import { pluralize, listText } from '../../src/index.ts'

it('a count of one uses the singular', () =>
  expect([pluralize(1, 'group'), pluralize(1_217, 'group')]).toEqual(['1 group', '1,217 groups']))

it('the last item of a list follows "and"', () =>
  expect([[], [1], [1, 2, 3]].map(listText)).toEqual(['', '1', '1, 2 and 3']))
