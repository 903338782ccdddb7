import { expect, it } from 'vitest'
import { inflate, inflateBorrowed, isPortable, recordsSection } from '../src/index.ts'
import { framedBatch, FRAMINGS } from './framings.ts'

it.each(FRAMINGS)('$name is portable: $isPortable, whichever decoder has read it', (framing) => {
  const { codec } = framing
  const bytes = recordsSection(framedBatch(framing), 0)
  const inflated = inflate(codec, bytes, 1_000)
  expect(isPortable(codec, bytes, inflated)).toBe(framing.isPortable)
  expect(isPortable(codec, bytes, inflateBorrowed(codec, bytes, 1_000) ?? inflated)).toBe(framing.isPortable)
})
