import { VERSION } from '@millrace/base'
import type { SinkConnector } from '@millrace/connect'
import { CONFIG } from './config.ts'
import { RecordWriter } from './record-writer.ts'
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
  validate: (config, { signal }) => validateConfig(config, signal),
  createTask() {
    let writer: RecordWriter | null = null
    return {
      start: (context) => void (writer = new RecordWriter(context)),
      open: () => writer?.partitionsChanged(),
      async put(records) {
        await writer?.write(records)
      },
      stop: () => writer?.close(),
    }
  },
}
