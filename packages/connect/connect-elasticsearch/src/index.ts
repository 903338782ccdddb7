import { VERSION } from '@millrace/base'
import type { SinkConnector } from '@millrace/connect'
import { CONFIG } from './config.ts'
import { SearchSinkTask } from './sink-task.ts'
import { validateConfig } from './validation.ts'

/** Writes records as documents into Elasticsearch or OpenSearch. */
export const elasticsearchSink: SinkConnector<typeof CONFIG> = {
  kind: 'sink',
  name: 'elasticsearch-sink',
  aliases: [
    'opensearch-sink',
    'ElasticsearchSink',
    'ElasticsearchSinkConnector',
    'io.confluent.connect.elasticsearch.ElasticsearchSinkConnector',
    'io.aiven.connect.elasticsearch.ElasticsearchSinkConnector',
  ],
  version: VERSION,
  config: CONFIG,
  validate: validateConfig,
  createTask() {
    let task: SearchSinkTask | null = null
    return {
      start: (context) => void (task = new SearchSinkTask(context)),
      open: () => task?.open(),
      put: async (records) => task?.put(records),
      flush: () => task?.flush() ?? [],
      close: (partitions) => task?.close(partitions) ?? [],
      stop: () => task?.stop(),
    }
  },
}
