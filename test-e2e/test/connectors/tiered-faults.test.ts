// One round of `npm run e2e -- tiered-faults`.
import { CopyObjectCommand, DeleteObjectCommand } from '@aws-sdk/client-s3'
import { HAS_SERVERS } from '@millrace/test-servers'
import { expect, it } from 'vitest'
import { auditBucket } from '../../src/faults/tiered-faults/audit.ts'
import { tieredFaults } from '../../src/faults/tiered-faults/scenario.ts'
import type { TieredCluster } from '../../src/harness/cluster/tiered-cluster.ts'
import { PASSED, runScenario } from '../../src/harness/trial/scenario.ts'
import { step } from '../../src/harness/trial/schedules.ts'

/** Checks that the audit detects a renamed object. */
async function afterCheck(site: TieredCluster): Promise<void> {
  const { bucket } = site
  const key = (await bucket.list()).find((object) => /kept~.*\.seg$/.test(object.key))?.key
  await bucket.client.send(
    new CopyObjectCommand({ Bucket: bucket.name, CopySource: `${bucket.name}/${key}`, Key: 'topics/stray' }),
  )
  await bucket.client.send(new DeleteObjectCommand({ Bucket: bucket.name, Key: key }))
  const { problems } = await auditBucket(bucket, await site.offloaded('kept', Infinity))
  expect(problems).toContain(`${key} is in a manifest, but not in the bucket`)
  expect(problems).toContain('topics/stray is in no manifest')
}

it.skipIf(!HAS_SERVERS)(
  'tiered topics lose no record and leave no object when a broker and S3 are killed',
  async () => {
    const schedule = [step({ kind: 'kill', fromMs: 3_000, forMs: 500, workers: [0], nodes: [1] })]
    expect(await runScenario(tieredFaults({ schedule, afterCheck }))).toMatchObject(PASSED)
  },
)
