// Records a Kafka Connect worker's REST responses and internal topic records.
// Usage: node worker.ts BOOTSTRAP URL FOLDER > worker.json
//
// The worker must be `connect-distributed` with the FileStream connectors, JsonConverter, and the topics
// connect-configs, connect-offsets and connect-status.
import { writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { createClient } from '@millrace/client'

const [bootstrap = '', url = '', directory = ''] = process.argv.slice(2)
const answers: object[] = []

async function call(method: string, path: string, body?: unknown): Promise<number> {
  const text = typeof body === 'string' ? body : JSON.stringify(body)
  const init = body === undefined ? {} : { body: text, headers: { 'content-type': 'application/json' } }
  const answer = await fetch(`${url}${path}`, { method, ...init })
  const got = await answer.text()
  const parsed = /^[[{"]/.test(got) ? JSON.parse(got) : got
  const location = answer.headers.get('location')
  answers.push({ method, path, body: body ?? null, status: answer.status, location, answer: parsed })
  return answer.status
}

/** Repeats a request until its response is stable, and records only the last response. */
async function settled(path: string): Promise<void> {
  for (let last = '', same = 0; same < 3; await sleep(700)) {
    await call('GET', path)
    const now = JSON.stringify(answers.at(-1))
    same = now === last ? same + 1 : 0
    last = now
    if (same < 3) answers.pop()
  }
}

const source = { 'connector.class': 'FileStreamSource', 'tasks.max': '1', file: `${directory}/in.txt`, topic: 'lines' }
const sink = { 'connector.class': 'FileStreamSink', 'tasks.max': '2', file: `${directory}/out.txt`, topics: 'lines' }
writeFileSync(`${directory}/in.txt`, 'one\ntwo\nthree\n')

await call('GET', '/')
await call('GET', '/health')
await call('GET', '/connector-plugins')
await call('GET', '/connector-plugins?connectorsOnly=false')
for (const plugin of ['FileStreamSource', 'FileStreamSink', 'Cast$Value', 'JsonConverter', 'Nothing'])
  await call('GET', `/connector-plugins/${plugin}/config`)

const validate = (plugin: string, config: unknown) =>
  call('PUT', `/connector-plugins/${plugin}/config/validate`, config)
await validate('FileStreamSource', {})
await validate('FileStreamSource', { ...source, name: 's', 'connector.class': 'FileStreamSource' })
await validate('FileStreamSource', { ...source, 'connector.class': 'FileStreamSink' })
await validate('FileStreamSource', {
  ...source,
  name: 's',
  'batch.size': 'x',
  'tasks.max': '0',
  'errors.tolerance': 'some',
  unknown: '1',
})
const shapes = {
  transforms: 'a,b',
  'transforms.a.type': 'org.apache.kafka.connect.transforms.HoistField$Value',
  'transforms.b.type': 'org.apache.kafka.connect.transforms.Nothing',
  'transforms.a.predicate': 'p',
  predicates: 'p',
  'predicates.p.type': 'org.apache.kafka.connect.transforms.predicates.TopicNameMatches',
  'predicates.p.pattern': '[',
}
await validate('FileStreamSource', { ...source, name: 's', ...shapes })
await validate('FileStreamSource', {
  ...source,
  name: 's',
  'key.converter': 'Nothing',
  'topic.creation.default.partitions': '1',
  'topic.creation.default.replication.factor': '-2',
})
await validate('FileStreamSink', { ...sink, name: 's' })
await validate('FileStreamSink', { ...sink, name: 's', 'topics.regex': 'a.*' })
await validate('FileStreamSink', { 'connector.class': 'FileStreamSink', name: 's' })
await validate('FileStreamSink', { ...sink, name: 's', 'errors.deadletterqueue.topic.name': 'lines' })
await validate('Nothing', source)
await validate('FileStreamSource', '{bad')

await call('GET', '/connectors')
for (const path of ['', '/config', '/status', '/tasks', '/tasks-config', '/topics', '/offsets', '/tasks/0/status'])
  await call('GET', `/connectors/none${path}`)
for (const path of ['pause', 'resume', 'stop', 'topics/reset']) await call('PUT', `/connectors/none/${path}`)
await call('POST', '/connectors/none/restart')
await call('POST', '/connectors/none/restart?includeTasks=true')
await call('POST', '/connectors/none/tasks/0/restart')
await call('DELETE', '/connectors/none')
await call('PATCH', '/connectors/none/config', { a: 'b' })
await call('DELETE', '/connectors/none/offsets')
await call('GET', '/nothing')
await call('DELETE', '/connectors')
await call('POST', '/connectors', { name: 'bad', config: { a: 'b' } })
await call('POST', '/connectors', { name: 'bad', config: { ...source, 'batch.size': 'x' } })
await call('POST', '/connectors', { name: 'bad', config: { ...source, name: 'other' } })
await call('POST', '/connectors', { name: 'bad/name', config: source })
await call('POST', '/connectors', { config: source })
await call('POST', '/connectors', { name: 'bad' })
await call('POST', '/connectors', { name: 'bad', config: source, more: 1 })
await call('POST', '/connectors', '{bad')
await call('POST', '/connectors', { name: 'bad', config: source, initial_state: 'WRONG' })

await call('POST', '/connectors', { name: 'source', config: source })
await call('POST', '/connectors', { name: 'source', config: source })
await settled('/connectors/source/status')
for (const path of ['', '/config', '/tasks', '/tasks-config', '/topics', '/tasks/0/status', '/tasks/7/status'])
  await call('GET', `/connectors/source${path}`)
await call('PUT', '/connectors/sink/config', sink)
await settled('/connectors/sink/status')
await call('PUT', '/connectors/sink/config', sink)
await call('GET', '/connectors/sink')
await settled('/connectors/sink/topics')
await sleep(3_000)
await settled('/connectors/sink/offsets')
await settled('/connectors/source/offsets')
await call('GET', '/connectors?expand=status&expand=info')
await call('PATCH', '/connectors/source/config', { 'batch.size': '10', file: source.file, topic: 'lines' })
await call('PATCH', '/connectors/source/config', { 'batch.size': null })
await settled('/connectors/source/status')
await call('PUT', '/connectors/source/pause')
await settled('/connectors/source/status')
await call('PUT', '/connectors/source/resume')
await settled('/connectors/source/status')
await call('POST', '/connectors/source/restart')
await call('POST', '/connectors/source/restart?includeTasks=true&onlyFailed=false')
await settled('/connectors/source/status')
await call('POST', '/connectors/source/restart?includeTasks=true&onlyFailed=true')
await call('POST', '/connectors/source/tasks/0/restart')
await call('POST', '/connectors/source/tasks/9/restart')
const offsets = { offsets: [{ partition: { filename: source.file }, offset: { position: 4 } }] }
await call('PATCH', '/connectors/source/offsets', offsets)
await call('DELETE', '/connectors/source/offsets')
await call('PUT', '/connectors/source/stop')
await settled('/connectors/source/status')
await call('GET', '/connectors/source/tasks')
await call('PATCH', '/connectors/source/offsets', offsets)
await call('GET', '/connectors/source/offsets')
await call('PATCH', '/connectors/source/offsets', { offsets: [{ partition: { wrong: 1 }, offset: { position: 4 } }] })
await call('PATCH', '/connectors/source/offsets', {
  offsets: [{ partition: { filename: source.file }, offset: { position: 'x' } }],
})
await call('PATCH', '/connectors/source/offsets', { offsets: [] })
await call('PATCH', '/connectors/source/offsets', {})
await call('DELETE', '/connectors/source/offsets')
await call('GET', '/connectors/source/offsets')
await call('PUT', '/connectors/sink/stop')
await settled('/connectors/sink/status')
const topicPartition = { kafka_topic: 'lines', kafka_partition: 0 }
await call('PATCH', '/connectors/sink/offsets', {
  offsets: [{ partition: topicPartition, offset: { kafka_offset: 1 } }],
})
await call('GET', '/connectors/sink/offsets')
await call('PATCH', '/connectors/sink/offsets', {
  offsets: [{ partition: { kafka_topic: 'lines' }, offset: { kafka_offset: 1 } }],
})
await call('PATCH', '/connectors/sink/offsets', {
  offsets: [{ partition: topicPartition, offset: { kafka_offset: 'x' } }],
})
await call('PATCH', '/connectors/sink/offsets', { offsets: [{ partition: topicPartition, offset: null }] })
await call('DELETE', '/connectors/sink/offsets')
await call('PUT', '/connectors/sink/resume')
await call('POST', '/connectors', { name: 'stopped', config: source, initial_state: 'STOPPED' })
await settled('/connectors/stopped/status')
await call('PUT', '/connectors/sink/topics/reset')
await call('POST', '/connectors', {
  name: 'failing',
  config: {
    ...source,
    transforms: 'c',
    'transforms.c.type': 'org.apache.kafka.connect.transforms.Cast$Value',
    'transforms.c.spec': 'int8',
  },
})
await settled('/connectors/failing/status')
await call('POST', '/connectors/failing/restart?includeTasks=true&onlyFailed=true')
await call('GET', '/admin/loggers')
await call('GET', '/admin/loggers/root')
await call('PUT', '/admin/loggers/org.apache.kafka.connect', { level: 'WARN' })
await call('PUT', '/admin/loggers/org.apache.kafka.connect?scope=cluster', { level: 'INFO' })
await call('PUT', '/admin/loggers/org.apache.kafka.connect', { level: 'LOUD' })
await call('PUT', '/admin/loggers/org.apache.kafka.connect', {})
await call('DELETE', '/connectors/failing')
await call('DELETE', '/connectors/stopped')
await settled('/connectors')

const topics: Record<string, object[]> = {}
await using client = createClient({ bootstrap: [bootstrap] })
for (const topic of ['connect-configs', 'connect-offsets', 'connect-status', 'lines']) {
  const records: object[] = (topics[topic] = [])
  for await (const { key, value, headers } of client.consumer({ assign: [{ topic }], until: 'end' }))
    records.push({
      key: key === null ? null : Buffer.from(key).toString(),
      value: value === null ? null : Buffer.from(value).toString(),
      ...(headers.length > 0 && { headers: headers.map((header) => [header.key, String(header.value)]) }),
    })
}
/** Whether a field holds human-readable text, which differs in Millrace. */
const isLong = (key: string): boolean => key === 'documentation' || key === 'recommended_values'
const json = JSON.stringify({ answers, topics }, (key, value: unknown) => (isLong(key) ? undefined : value), 1)
process.stdout.write(`${json.replaceAll(directory, '/folder')}\n`)
