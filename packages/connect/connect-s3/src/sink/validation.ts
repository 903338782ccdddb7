import type { ConfigProblem } from '@millrace/connect'
import { connectionProblems } from '../connection.ts'
import { createFormat, type SinkConfig, SettingError } from './sink-config.ts'
import { parseTimezone, createPartitioner, timestampExtractor } from './partitioner.ts'
import { storedParts } from './record-parts.ts'

/** Validates the settings without contacting the bucket. */
export function sinkProblems(config: SinkConfig): readonly ConfigProblem[] {
  const problems = [...connectionProblems(config), ...partProblems(config)]
  if (config['s3.sse.customer.key'] !== '')
    problems.push({ key: 's3.sse.customer.key', message: 'SSE-C keys are not supported. Use s3.ssea.name.' })
  const checks = [
    () => createFormat('format.class', config),
    () => storedParts(config),
    () => createPartitioner(config),
    () => timestampExtractor(config),
    () => parseTimezone(config.timezone),
  ]
  for (const check of checks)
    try {
      check()
    } catch (error) {
      if (!(error instanceof SettingError)) throw error
      problems.push({ key: error.key, message: error.message })
    }
  return problems
}

function partProblems(config: SinkConfig): readonly ConfigProblem[] {
  const problems: ConfigProblem[] = []
  const behavior = config['behavior.on.null.values']
  if (behavior === 'keep' && !/(?:Avro|Json)Format$/.test(config['format.class']))
    problems.push({
      key: 'behavior.on.null.values',
      message:
        'behavior.on.null.values=keep needs a format that can store a null. Set format.class to AvroFormat or JsonFormat.',
    })
  if ((behavior === 'write' || behavior === 'keep') && !config['store.kafka.keys'])
    problems.push({
      key: 'behavior.on.null.values',
      message: `behavior.on.null.values=${behavior} stores the keys of records without a value. It needs store.kafka.keys=true.`,
    })
  if (config['store.kafka.headers'] && config['headers.format.class'].endsWith('ByteArrayFormat'))
    problems.push({
      key: 'headers.format.class',
      message: 'ByteArrayFormat cannot store headers. Choose AvroFormat, JsonFormat or ParquetFormat.',
    })
  return problems
}
