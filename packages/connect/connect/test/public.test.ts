import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import * as internal from '../src/index.ts'
import * as published from '../src/public.ts'

it('publishes the values that the README lists, which the workspace has under the same names', () => {
  const readme = readFileSync(new URL('../README.md', import.meta.url), 'utf8')
  expect(Object.keys(published).filter((name) => !readme.includes(`\`${name}\``))).toEqual([])
  expect({ ...internal }).toMatchObject({ ...published })
})
