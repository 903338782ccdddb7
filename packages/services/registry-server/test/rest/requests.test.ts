import { expect, test } from 'vitest'
import { Requests } from '../../src/rest/requests.ts'
import { DEFAULT_LIMITS } from '../../src/subjects/limits.ts'
import { RegistryState } from '../../src/subjects/state.ts'
import type { RegistryLog } from '../../src/topic/registry-log.ts'

test.each(['returns', 'throws'])('work that %s while the topic is read again is repeated', async (end) => {
  const state = new RegistryState(() => undefined)
  const log: RegistryLog = {
    current: async () => void state.modes.set('', 'IMPORT'),
    isMirrored: async () => false,
    write: async (decide) => decide().answer,
    close: async () => undefined,
  }
  const requests = new Requests(state, log, DEFAULT_LIMITS)
  const mode = await requests.latestWork({ socket: { destroyed: false } }, function* () {
    if (state.restarts === 0) state.restart()
    yield
    if (end === 'throws' && state.modes.size === 0) throw new Error('there is no mode')
    return state.modes.get('')
  })
  expect(mode).toBe('IMPORT')
})
