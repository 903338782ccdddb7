import { readBack } from '../../harness/cluster/clients/read-back.ts'
import { compare, type NumberedWriter } from '../../harness/cluster/clients/writers.ts'
import type { Row, Stage } from '../../harness/trial/stage.ts'

/**
 * Stops a writer, and compares its records with the first partition of a topic. Without idempotence, retries may repeat
 * records, and those of librdkafka may reorder them.
 */
export async function checkWriter(stage: Stage, writer: NumberedWriter, topic: string): Promise<Row> {
  await writer.stop()
  const { values, reader } = await readBack(stage.cluster?.bootstrap ?? [], topic, 0)
  const { lost, repeated, outOfOrder } = compare(writer.acknowledged, values, writer.prefix)
  stage.report({ lost })
  stage.expect(outOfOrder === 0 || !writer.ordered, 'reordered', `${outOfOrder} records are out of order`)
  // The kafkajs writer resends failed records. The kcat writer cannot, because kcat does not say which one failed.
  stage.expect(
    writer.prefix !== 'kcat' || writer.failures === 0,
    'write-failed',
    `kcat gave up ${writer.failures} times`,
  )
  return { acknowledged: writer.acknowledged.length, readBack: values.length, reader, repeated, outOfOrder }
}
