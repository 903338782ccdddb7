import { Violation } from '@millrace/history-checker'
import { FetchApi, ListOffsetsApi, MetadataApi, type ListOffsetsResponse } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { FrameReader } from '../../src/workload/frame-reader.ts'
import { ScriptedBroker } from './scripted-broker.ts'

const NOTHING: ListOffsetsResponse = { throttleTimeMs: 0, topics: [] }

function request(broker: ScriptedBroker, name: string): void {
  const request = { replicaId: -1, isolationLevel: 0, topics: [], timeoutMs: 0 }
  broker.connection.request(ListOffsetsApi, 4, request, (response) =>
    broker.events.push(`${name}: ${response === null ? 'nobody knows' : 'answered'}`),
  )
}

describe('a connection of a client', () => {
  it('is ready when it knows the API versions, and uses only versions that both sides support', () => {
    const { connection, events } = new ScriptedBroker()
    expect(events).toEqual(['ready'])
    expect(connection.ready).toBe(true)
    for (const api of [FetchApi, ListOffsetsApi, MetadataApi]) {
      const version = connection.version(api)
      expect(version).toBeGreaterThanOrEqual(api.versions[0])
      expect(version).toBeLessThanOrEqual(api.versions[1])
      expect(connection.version(api)).toBe(version)
    }
    expect(connection.version(FetchApi, 12)).toBe(12)
    expect(connection.version(FetchApi, 0, 9)).toBeLessThanOrEqual(9)
    expect(connection.version(FetchApi, 13, 13)).toBe(13)
    expect(connection.version(FetchApi)).toBeLessThanOrEqual(12)
    expect(() => connection.version(FetchApi, 99)).toThrow('wire-versions')
  })

  it('matches responses to requests, in order', () => {
    const broker = new ScriptedBroker()
    request(broker, 'first')
    request(broker, 'second')
    broker.pass(10_000)
    expect(broker.requests).toHaveLength(3)
    broker.answer(1, ListOffsetsApi, NOTHING)
    broker.answer(2, ListOffsetsApi, NOTHING)
    broker.pass(10_000)
    expect(broker.events).toEqual(['ready', 'first: answered', 'second: answered'])
  })

  it('reports a violation for a response that is out of order, has no request or cannot be decoded', () => {
    const wrong = new ScriptedBroker()
    request(wrong, 'first')
    request(wrong, 'second')
    wrong.pass(10_000)
    wrong.answer(2, ListOffsetsApi, NOTHING)
    expect(() => wrong.pass(10_000)).toThrow(Violation)

    const extra = new ScriptedBroker()
    request(extra, 'first')
    extra.pass(10_000)
    extra.answer(1, ListOffsetsApi, NOTHING)
    extra.answer(1, ListOffsetsApi, NOTHING)
    expect(() => extra.pass(10_000)).toThrow('wire-order')

    const garbage = new ScriptedBroker()
    request(garbage, 'first')
    garbage.pass(10_000)
    garbage.stream?.write([Uint8Array.of(0, 0, 0, 6, 0, 0, 0, 1, 9, 9)])
    expect(() => garbage.pass(10_000)).toThrow('wire-format')
  })

  it('closes after a request timeout, and all open requests end without a response', () => {
    const broker = new ScriptedBroker()
    request(broker, 'first')
    broker.pass(600_000)
    request(broker, 'second')
    broker.pass(300_000)
    expect(broker.events).toEqual(['ready'])
    broker.pass(300_000)
    expect(broker.events.slice(0, 4)).toEqual(['ready', 'first: nobody knows', 'second: nobody knows', 'closed'])
    expect(broker.connection.ready).toBe(false)
    request(broker, 'third')
    expect(broker.events).not.toContain('third: nobody knows')
    broker.pass(10_000)
    expect(broker.events).toContain('third: nobody knows')
  })

  it('reports a broken stream to its owner', () => {
    const broker = new ScriptedBroker()
    request(broker, 'first')
    broker.network.breakStreams('client-1', 'broker')
    broker.pass(500_000)
    expect(broker.events).toContain('first: nobody knows')
    expect(broker.events).toContain('closed')
  })

  it('calls nothing after its client has ended', () => {
    const broker = new ScriptedBroker()
    request(broker, 'first')
    broker.pass(10_000)
    broker.schedule.end(broker.client)
    broker.answer(1, ListOffsetsApi, NOTHING)
    broker.pass(5_000_000)
    expect(broker.events.filter((each) => !each.startsWith('broker'))).toEqual(['ready'])
  })
})

describe('a stream of frames', () => {
  it('is split into the same frames, whatever the chunks are', () => {
    const frames = [Uint8Array.of(1, 2, 3, 4), new Uint8Array(300).fill(7), Uint8Array.of(5, 6, 7, 8, 9)]
    const stream = Buffer.concat(frames.flatMap((frame) => [Buffer.of(0, 0, frame.length >> 8, frame.length), frame]))
    for (const size of [1, 2, 3, 5, 7, 100, stream.length]) {
      const got: Uint8Array[] = []
      const reader = new FrameReader((frame) => got.push(Uint8Array.from(frame)))
      for (let at = 0; at < stream.length; at += size) reader.push(stream.subarray(at, at + size))
      expect(got).toEqual(frames)
    }
  })

  it('with an invalid frame length is reported as a violation', () => {
    const reader = new FrameReader(() => undefined)
    expect(() => reader.push(Uint8Array.of(0x7f, 0xff, 0xff, 0xff))).toThrow('wire-format')
    expect(() => new FrameReader(() => undefined).push(Uint8Array.of(0, 0, 0, 3))).toThrow('wire-format')
  })
})
