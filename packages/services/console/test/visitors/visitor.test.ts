import { ErrorCode } from '@millrace/base'
import { type Client, KafkaError } from '@millrace/client'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Visitor } from '../../src/visitors/visitor.ts'
import { snapshot, topic } from '../snapshot.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const CLUSTER = snapshot({ topics: ['a', 'b'].map((name) => topic(name)) })

/** Returns a function that lists the topics that a visitor can see, given the result of `listTopics`. */
function visitorWith(listTopics: () => Promise<readonly { readonly name: string }[]>) {
  const admin = { listTopics, groups: { list: async () => [] }, acls: { list: async () => [] } }
  const visitor = new Visitor({ name: 'ann', client: { admin } as unknown as Client, mayChange: true })
  return async (takenMs = 0) => [...(await visitor.visibleSnapshot({ ...CLUSTER, takenMs })).topics.keys()]
}

test('pages use cached permissions while the cluster is slow, and new ones once it responds', async () => {
  let answer: Promise<readonly { readonly name: string }[]> = Promise.resolve([{ name: 'a' }, { name: 'b' }])
  const seen = visitorWith(() => answer)
  expect(await seen()).toEqual(['a', 'b'])
  const late = Promise.withResolvers<readonly { readonly name: string }[]>()
  answer = late.promise
  vi.advanceTimersByTime(10_000)
  const waiting = seen()
  await vi.advanceTimersByTimeAsync(1_000)
  expect(await waiting).toEqual(['a', 'b'])
  expect(await seen()).toEqual(['a', 'b'])
  late.resolve([{ name: 'a' }])
  await vi.advanceTimersByTimeAsync(0)
  expect(await seen()).toEqual(['a'])
})

test('permissions that could not be read are read again, and stay if they were known', async () => {
  let answer = (): Promise<readonly { readonly name: string }[]> => Promise.reject(new Error('no broker answers'))
  const seen = visitorWith(() => answer())
  await expect(seen()).rejects.toThrow('no broker answers')
  answer = async () => [{ name: 'a' }]
  expect(await seen()).toEqual(['a'])
  answer = () => Promise.reject(new Error('no broker answers'))
  vi.advanceTimersByTime(10_000)
  expect(await seen()).toEqual(['a'])
})

test('a person whose login the cluster refuses now keeps no permissions', async () => {
  let answer = async (): Promise<readonly { readonly name: string }[]> => [{ name: 'a' }]
  const seen = visitorWith(() => answer())
  expect(await seen()).toEqual(['a'])
  answer = () => Promise.reject(new KafkaError(ErrorCode.SASL_AUTHENTICATION_FAILED, 'login'))
  vi.advanceTimersByTime(10_000)
  await expect(seen()).rejects.toThrow(KafkaError)
  await expect(seen()).rejects.toThrow(KafkaError)
  answer = async () => [{ name: 'b' }]
  expect(await seen()).toEqual(['b'])
})

test('permissions that cannot be read again do not apply to much later snapshots', async () => {
  let answer = async (): Promise<readonly { readonly name: string }[]> => [{ name: 'a' }]
  const seen = visitorWith(() => answer())
  const beforeMs = Date.now()
  expect(await seen(beforeMs)).toEqual(['a'])
  answer = () => Promise.reject(new Error('no broker answers'))
  vi.advanceTimersByTime(60_000)
  expect(await seen(beforeMs)).toEqual(['a'])
  await expect(seen(Date.now())).rejects.toThrow('The permissions of ann cannot be read: no broker answers')
})
