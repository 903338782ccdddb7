import { MillraceError } from '@millrace/base'
import { type Admin, TimeoutError } from '@millrace/client'
import { readStopEvidence, refusalWithoutController, stopEffects } from '@millrace/operations'
import { expect, it } from 'vitest'
import { readMachine } from '../../src/restart/machine-state.ts'

const MACHINE = { id: 1, host: 'n1', ids: [1] }
const timeOut = (): Promise<never> => Promise.reject(new TimeoutError('timed out'))

function adminWith(overrides: object = {}): Admin {
  return {
    describeCluster: async () => ({ clusterId: 'c', brokers: [] }),
    quorum: { describe: timeOut },
    health: { testVoters: timeOut },
    ...overrides,
  } as unknown as Admin
}

it('a stop is refused with the lost quorum as its reason', async () => {
  const error = await readStopEvidence(adminWith(), [1]).catch((thrown: unknown) => thrown)
  const check = refusalWithoutController(error, [1])
  expect([check.canStop, ...stopEffects(check)]).toEqual([false, expect.stringMatching(/^No active controller/)])
  expect((await readMachine(adminWith(), MACHINE)).problem).toBe('no active controller responds')
})

it('the controllers are not blamed if no broker responds', async () => {
  const error = await readStopEvidence(adminWith({ describeCluster: timeOut }), [1]).catch((thrown: unknown) => thrown)
  expect(() => refusalWithoutController(error, [1])).toThrow('timed out')
})

it('the progress of a restart does not quote transport errors', async () => {
  const admin = adminWith({
    quorum: { describe: async () => ({ leaderId: 2, voters: [], observers: [], nodes: [] }) },
    nodes: { report: () => Promise.reject(new MillraceError('UNREACHABLE', '14 UNAVAILABLE', { fix: 'Start it.' })) },
  })
  expect((await readMachine(admin, MACHINE)).problem).toBe('it does not respond')
})
