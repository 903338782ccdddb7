import { expect, it } from 'vitest'
import { listAdvice, readFiles } from './advice.ts'
import { FOLLOWED_ELSEWHERE, NO_RECOVERY } from './elsewhere.ts'
import { FAILURES } from './recoveries.ts'
import { SERIALIZER_ADVICE } from './serializers.ts'

const ADVICE = listAdvice()
const LISTED = [...Object.keys(FOLLOWED_ELSEWHERE), ...NO_RECOVERY]

it('a test follows each piece of advice in an error', () => {
  const followed = [...Object.values(FAILURES).map(({ advice }) => advice), SERIALIZER_ADVICE].flatMap(Object.keys)
  const known = [...followed, ...LISTED]
  expect(ADVICE.filter((advice) => !known.some((start) => advice.startsWith(start)))).toEqual([])
})

it('the advice and the tests that are listed exist', () => {
  const directories = ['streams/test', 'registry/test', '../cli/test/records', '../../test-e2e/test']
  const tests = directories.flatMap((directory) => readFiles(directory, /\.test\.ts$/))
  const isMissing = (name: string): boolean => !tests.some(([, text]) => text.includes(name))
  expect(Object.values(FOLLOWED_ELSEWHERE).filter(isMissing)).toEqual([])
  expect(LISTED.filter((start) => !ADVICE.some((advice) => advice.startsWith(start)))).toEqual([])
})
