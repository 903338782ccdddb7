import type { Client, ConsumedRecord } from '@millrace/client'
import type { Task } from '../task/task.ts'

/** Runs the steps for a record in a `process` span, if the record is part of a trace. Watermark markers and other records start no trace. */
export function processTraced(
  task: Pick<Task, 'process'>,
  record: ConsumedRecord,
  { client, topology }: { readonly client: Client; readonly topology: { readonly name: string } },
): void {
  if (!client.isTracing) return task.process(record)
  client.trace(record, task.process.bind(task, record), { group: topology.name, requireParent: true })
}
