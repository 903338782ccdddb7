// One round of `npm run e2e -- tiered-faults`.
import { CopyObjectCommand, DeleteObjectCommand } from '@aws-sdk/client-s3'
import { HAS_SERVERS } from '@millrace/test-servers'
import { expect, it } from 'vitest'
import { auditBucket } from '../../src/faults/tiered-faults/audit.ts'
import { runFaults, SETTINGS } from '../../src/faults/tiered-faults/run.ts'
import { TieredCluster } from '../../src/harness/cluster/tiered-cluster.ts'

it.skipIf(!HAS_SERVERS)(
  'tiered topics lose no record and leave no object when a broker and S3 are killed',
  async () => {
    await using site = await TieredCluster.start(SETTINGS)
    const fault = { kind: 'kill', afterMs: 3_000, forMs: 500, workers: [0], brokers: [0] } as const
    expect((await runFaults(site, [fault], () => undefined)).problems).toEqual([])

    // Check that the audit detects a renamed object.
    const { bucket } = site
    const key = (await bucket.list()).find((object) => /kept~.*\.seg$/.test(object.key))?.key
    await bucket.client.send(
      new CopyObjectCommand({ Bucket: bucket.name, CopySource: `${bucket.name}/${key}`, Key: 'topics/stray' }),
    )
    await bucket.client.send(new DeleteObjectCommand({ Bucket: bucket.name, Key: key }))
    const { problems } = await auditBucket(bucket, await site.offloaded('kept', Infinity))
    expect(problems).toContain(`${key} is in a manifest, but not in the bucket`)
    expect(problems).toContain('topics/stray is in no manifest')
    site.hasFailed = false
  },
)
