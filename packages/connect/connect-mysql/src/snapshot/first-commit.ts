import { pause, type SourceContext, type SourceMap } from '@millrace/connect'
import type { Items } from '../changes/change-reader.ts'
import type { MySqlConfig } from '../config.ts'

const CHECK_MS = 50

/**
 * Holds back the records of a first snapshot until its position is committed. After a crash without that position, the
 * next snapshot would start afresh, and the rows deleted in between would stay in the topics.
 */
export async function* afterFirstCommit(
  batches: Items,
  context: SourceContext<MySqlConfig>,
  partition: SourceMap,
): Items {
  const { signal } = context
  let isCommitted = false
  for await (const items of batches) {
    while (!isCommitted && items.some((item) => 'topic' in item)) {
      isCommitted = (await context.offset(partition)) !== null
      if (!isCommitted) await pause(CHECK_MS, { signal })
      signal.throwIfAborted()
    }
    yield items
  }
}
