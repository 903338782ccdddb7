import type { BatchPlace, BatchPosition, OffsetPlace, OffsetSpec } from '@millrace/client'
import { createTestCluster, killableWorld, mortalWorld } from '@millrace/testing'
import type { End, Endpoint, KillableWorld, MortalWorld } from '@millrace/testing'
import { expect, expectTypeOf, it } from 'vitest'

it('deprecated exports are aliases of their successors', () => {
  expect(mortalWorld).toBe(killableWorld)
  expectTypeOf<MortalWorld>().toEqualTypeOf<KillableWorld>()
  expectTypeOf<End>().toEqualTypeOf<Endpoint>()
  expectTypeOf<OffsetPlace>().toEqualTypeOf<OffsetSpec>()
  expectTypeOf<BatchPlace>().toEqualTypeOf<BatchPosition>()
})

it('the deprecated members of a test cluster work', async () => {
  await using cluster = await createTestCluster({ users: { alice: 'secret' } })
  expect(cluster.authority).toContain('BEGIN CERTIFICATE')
  expect(cluster.authority).toBe(cluster.ca)
  const diskError = () => new Promise((resolve) => cluster.disk(1).mkdir('/spare', resolve))
  cluster.breakFolder(1, '/spare')
  expect(await diskError()).toMatchObject({ code: 'EIO' })
  cluster.mendFolder(1, '/spare')
  expect(await diskError()).toBeNull()
})
