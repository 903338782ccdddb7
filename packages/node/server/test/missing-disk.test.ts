import { testWorld } from '@millrace/sim-world'
import { expect, it, vi } from 'vitest'
import { findClusterEvidence } from '../src/metadata-log.ts'

const STRICT = { 'strict.guards.enable': 'true' }
const NO_CREATION = { 'auto.create.cluster.enable': 'false' }

async function start(settings: Record<string, string>, missingMounts: string[]) {
  const world = testWorld()
  const warn = vi.spyOn(world.log, 'warn')
  const properties = new Map(Object.entries(settings))
  const { bootstrapBlocker } = await findClusterEvidence(world, [], { properties, missingMounts })
  return { refusal: bootstrapBlocker?.message ?? null, warnings: warn.mock.calls.length }
}

it('an empty controller warns of a missing mount, and with strict guards creates no cluster', async () => {
  expect(await start({}, ['/data'])).toEqual({ refusal: null, warnings: 1 })
  expect((await start(STRICT, ['/data'])).refusal).toContain('/data is listed in /etc/fstab and is not mounted')
  expect(await start(STRICT, [])).toEqual({ refusal: null, warnings: 0 })
})

it('an empty controller creates no cluster if auto.create.cluster.enable is false', async () => {
  expect((await start(NO_CREATION, [])).refusal).toContain('auto.create.cluster.enable is false')
})
