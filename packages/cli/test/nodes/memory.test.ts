import { afterEach, expect, it, vi } from 'vitest'
import { memoryArguments, memoryPerProcess } from '../../src/memory.ts'

const MIB = 2 ** 20

afterEach(() => vi.unstubAllEnvs())

it('nodes in one container share its memory, and half of a share is for the heap', () => {
  vi.stubEnv('NODE_OPTIONS', '')
  expect(memoryArguments(memoryPerProcess(2048 * MIB, 4))).toEqual({
    ofNode: ['--max-old-space-size=248'],
    ofServer: ['--memory', String(496 * MIB)],
  })
  expect(memoryArguments(memoryPerProcess(null, 4))).toEqual({ ofNode: [], ofServer: [] })
})

it('a heap size in NODE_OPTIONS wins', () => {
  vi.stubEnv('NODE_OPTIONS', '--max_old_space_size=900')
  expect(memoryArguments(512 * MIB).ofNode).toEqual([])
})
