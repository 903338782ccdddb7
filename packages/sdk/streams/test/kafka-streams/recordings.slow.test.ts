import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { compare, type Recording, RULES } from './comparison.ts'

const recordings = JSON.parse(readFileSync(new URL('recordings.json', import.meta.url), 'utf8')) as Readonly<
  Record<string, Recording>
>

it('there is a rule for each recording', () => {
  expect(Object.keys(RULES).sort()).toEqual(Object.keys(recordings).sort())
})

it.each(Object.entries(recordings))('%s: the results equal those of Kafka Streams', (name, recording) => {
  const { ours, theirs } = compare(name, recording)
  expect(theirs.length).toBeGreaterThan(4)
  expect(ours).toEqual(theirs)
})
