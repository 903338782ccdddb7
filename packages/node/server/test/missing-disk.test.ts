import { testWorld } from '@millrace/sim-world'
import { expect, it } from 'vitest'
import { findClusterEvidence } from '../src/metadata-log.ts'

async function refusal(settings: Record<string, string>, missingMounts: string[]) {
  const properties = new Map(Object.entries(settings))
  const { bootstrapBlocker } = await findClusterEvidence(testWorld(), [], { properties, missingMounts })
  return bootstrapBlocker?.message ?? null
}

it('an empty controller creates no cluster while its disk is not mounted', async () => {
  expect(await refusal({}, ['/data'])).toContain('/data is listed in /etc/fstab and is not mounted')
  expect(await refusal({}, [])).toBeNull()
})

it('an empty controller creates no cluster if auto.create.cluster.enable is false', async () => {
  expect(await refusal({ 'auto.create.cluster.enable': 'false' }, [])).toContain('auto.create.cluster.enable is false')
})
