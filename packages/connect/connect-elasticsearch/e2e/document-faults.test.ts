// The sink skips a record only after an error that is listed as a document's fault. Each entry of those lists is
// provoked here on OpenSearch, or has its source below.
import { runSink } from '@millrace/connect'
import { HAS_SERVERS, startServer, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { FAULT_REASONS, FAULT_TYPES, isDocumentFault, type ServerError } from '../src/document-faults.ts'
import { elasticsearchSink } from '../src/index.ts'
import { FAULT_CASES, type FaultCase } from './fault-cases.ts'

/** The entries that the test server does not produce, with the Java class that has each. */
const SOURCES = {
  document_parsing_exception: 'org.elasticsearch.index.mapper.DocumentParsingException',
  timestamp_error: 'org.elasticsearch.cluster.metadata.DataStream.TimestampError',
  'unable to find match': 'org.elasticsearch.dissect.DissectException',
  'ip string literal': 'org.elasticsearch.common.network.InetAddresses',
  'startoffset must': 'org.apache.lucene.index.IndexingChain',
  'inconsistency of field': 'org.apache.lucene.index.IndexingChain',
  'cannot change field': 'org.apache.lucene.index.FieldInfo',
  'field name': 'org.elasticsearch.index.mapper.MappingLookup',
  'mapper for [': 'org.opensearch.index.mapper.ParametrizedFieldMapper',
  vector: 'org.elasticsearch.index.mapper.vectors.DenseVectorFieldMapper',
  'timestamp field': 'org.elasticsearch.index.mapper.DataStreamTimestampFieldMapper',
  'document timestamp': 'org.elasticsearch.cluster.metadata.DataStream',
}

interface Answer {
  readonly status: number
  readonly error?: ServerError
  readonly items?: readonly Record<string, Answer>[]
}

describe.skipIf(!HAS_SERVERS)('the fault of a document', () => {
  let server: TestServer
  beforeAll(async () => {
    server = await startServer('opensearch')
  })
  afterAll(async () => {
    await server?.[Symbol.asyncDispose]()
  })

  const text = (body: object | string): string => (typeof body === 'string' ? body : JSON.stringify(body))

  async function request(method: string, path: string, body: object | string): Promise<Answer> {
    const init = { method, body: text(body), headers: { 'content-type': 'application/json' } }
    return (await fetch(`${server.settings['ENDPOINT']}${path}`, init)).json() as Promise<Answer>
  }

  async function provoke(fault: FaultCase, at: number): Promise<Answer> {
    const { document, id = 'a', action = 'index', processor, properties = {}, templates = [], index } = fault
    const mappings = { properties, dynamic_templates: templates }
    if (processor === undefined) await request('PUT', `/mapped-${at}`, { ...index, mappings })
    else await request('PUT', '/_ingest/pipeline/p', { processors: [processor] })
    const target = processor === undefined ? { _index: `mapped-${at}` } : { _index: 'piped', pipeline: 'p' }
    const response = await request(
      'POST',
      '/_bulk',
      `${text({ [action]: { ...target, _id: id } })}\n${text(document)}\n`,
    )
    return response.items?.[0]?.[action] ?? response
  }

  it('is recognized in each case, and each listed error has a case or a source', async () => {
    const errors: ServerError[] = []
    for (const [at, [name, fault]] of Object.entries(FAULT_CASES).entries()) {
      const { status, error } = await provoke(fault, at)
      expect.soft(error && isDocumentFault(status, error), `${name}: ${JSON.stringify(error)}`).toBe(true)
      if (error) errors.push(error)
    }
    const unseen = [
      ...FAULT_TYPES.filter((type) => !errors.some((error) => error.type === type)),
      ...Object.entries(FAULT_REASONS).flatMap(([type, list]) =>
        list.filter((words) => !errors.some((one) => one.type === type && one.reason.toLowerCase().includes(words))),
      ),
    ]
    expect(unseen.toSorted()).toEqual(Object.keys(SOURCES).toSorted())
  })

  it('keeps no other document from its index if an ingest pipeline reports it', async () => {
    const processors = [{ fail: { if: 'ctx.m == null', message: 'no message' } }, { json: { field: 'm' } }]
    await request('PUT', '/_ingest/pipeline/messages', { processors })
    await request('PUT', '/messages', { settings: { default_pipeline: 'messages' } })
    const settings = { 'connection.url': server.settings['ENDPOINT'] as string, 'key.ignore': 'true' }
    await using sink = await runSink(elasticsearchSink, settings)
    await sink.put(
      [{}, { m: 'not' }, { m: '1' }].map((value) => ({ topic: 'messages', value: { schema: null, value } })),
    )
    expect(sink.rejected.map(({ record }) => record.offset)).toEqual([0, 1])
  })
})
