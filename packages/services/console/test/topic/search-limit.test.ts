import type { Client } from '@millrace/client'
import { RecordDecoder } from '@millrace/query'
import { afterAll, expect, it } from 'vitest'
import { readMessagesUrl } from '../../src/pages/topic/messages/messages-url.ts'
import { type SearchJob, searchFor } from '../../src/pages/topic/messages/search-job.ts'
import { Visitor } from '../../src/visitors/visitor.ts'
import { requestFor } from '../pages.ts'
import { snapshot, topic } from '../snapshot.ts'

const MAX_RUNNING = 8
const jobs: SearchJob[] = []
const answer = Promise.withResolvers<never>()
/** A client whose requests hang until the test releases them. */
const client = { admin: { describeTopic: () => answer.promise } } as unknown as Client

afterAll(() => {
  answer.reject(new Error('the test is over'))
  for (const job of jobs) job.stop()
})

function search(name: string, query: Readonly<Record<string, string>> = {}): SearchJob {
  const visitor = VISITORS.get(name) ?? new Visitor({ name, client, mayChange: true })
  VISITORS.set(name, visitor)
  const request = requestFor(snapshot(), { query: { filter: 'text', ...query }, visitor })
  const wanted = { topic: topic('orders'), address: readMessagesUrl(request) }
  const job = searchFor(request, new RecordDecoder({ registry: null }), wanted)
  jobs.push(job)
  return job
}
const VISITORS = new Map<string, Visitor>()

it('the number of concurrent searches is limited, including resumed ones', () => {
  expect(search('ann', { search: 'stopped' }).isRunning).toBe(false)
  for (let at = 0; at < MAX_RUNNING; at++) expect(search(`other-${at}`).isRunning).toBe(true)
  const job = search('ann')
  expect([job.isRunning, job.problem?.message]).toEqual([false, 'Too many searches are running in this console.'])
  expect(() => search('bob')).toThrow('Too many searches are running')
})
