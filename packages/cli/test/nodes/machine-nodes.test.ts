import { type NodeConfig, readNodeConfig } from '@millrace/server'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'
import { machineNodes, nodeCount } from '../../src/nodes/machine-nodes.ts'

const directories: string[] = []

afterEach(() => {
  for (const directory of directories.splice(0)) rmSync(directory, { recursive: true })
})

function read(...lines: readonly string[]): NodeConfig {
  const { config, problems } = readNodeConfig(lines.join('\n'), 'host')
  expect(problems).toEqual([])
  return config as NodeConfig
}

function settings(...more: readonly string[]): readonly string[] {
  return [
    'process.roles=broker,controller',
    'node.id=2',
    'controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093',
    'listeners=PLAINTEXT://:9092,CONTROLLER://:9093',
    'advertised.listeners=PLAINTEXT://b:9092',
    'controller.listener.names=CONTROLLER',
    'http.listener=:8080',
    'log.dirs=/a,/b',
    ...more,
  ]
}

describe('the nodes of one machine', () => {
  it('keep the first one as it was, and give the others their own id, ports and directories', () => {
    const nodes = machineNodes(read(...settings()), 2)
    const [first, second] = nodes.map(({ overrides }) => read(...settings(), ...overrides)) as [NodeConfig, NodeConfig]
    expect(first).toMatchObject({ nodeId: 2, controller: true, logDirs: ['/a', '/b'], rack: 'machine-2' })
    expect(first.listeners).toMatchObject([{ bind: { port: 9092 }, advertised: { host: 'b', port: 9092 } }])
    expect(second).toMatchObject({
      nodeId: 1002,
      broker: true,
      controller: false,
      rack: 'machine-2',
      logDirs: ['/a/nodes/1002', '/b/nodes/1002'],
      metadataDir: '/a/nodes/1002',
    })
    expect(second.listeners).toMatchObject([{ name: 'PLAINTEXT', advertised: { host: 'b', port: 9192 } }])
    expect(second.voters).toHaveLength(3)
    const ports = [first, second].flatMap(({ peer, http, listeners }) => [
      peer.bind.port,
      http?.bind.port,
      ...listeners.map(({ bind }) => bind.port),
    ])
    expect(new Set([...ports, 8080]).size).toBe(7)
  })

  it.each([
    { inFile: '/b/', derived: '/b/nodes/1002' },
    { inFile: '*', derived: '*' },
  ])('share the cordon $inFile of the file', ({ inFile, derived }) => {
    const file = settings(`cordoned.log.dirs=${inFile}`)
    const nodes = machineNodes(read(...file), 2).map(({ overrides }) => read(...file, ...overrides))
    expect(nodes.map(({ properties }) => properties.get('cordoned.log.dirs'))).toEqual([inFile, derived])
  })

  it('have one schema registry, at the port that the file says', () => {
    const file = settings('schema.registry.listener=:8081')
    const nodes = machineNodes(read(...file), 2).map(({ overrides }) => read(...file, ...overrides))
    expect(nodes.map(({ registry }) => registry)).toEqual([{ host: '0.0.0.0', port: 8081 }, null])
    expect(() => machineNodes(read(...settings('schema.registry.listener=:9192')), 2)).toThrow('used twice')
  })

  it('share a rack, a listener for other nodes and a metadata directory that the file names', () => {
    const file = settings(
      'broker.rack=north',
      'metadata.log.dir=/m',
      'peer.listener.name=PEERS',
      'listeners=PLAINTEXT://:9092,CONTROLLER://:9093,PEERS://[::1]:9094',
      'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,PEERS:PLAINTEXT',
    )
    const [, second] = machineNodes(read(...file), 2)
    expect(read(...file, ...(second?.overrides ?? []))).toMatchObject({
      rack: 'north',
      metadataDir: '/m/nodes/1002',
      peer: { bind: { host: '::1', port: 9194 } },
    })
  })

  it('protect their listeners and recognise each other as the file says', () => {
    const file = settings(
      'listeners=CLIENTS://:9092,CONTROLLER://:9093',
      'advertised.listeners=CLIENTS://b:9092',
      'listener.security.protocol.map=CLIENTS:SASL_SSL,CONTROLLER:SSL',
      'sasl.enabled.mechanisms=SCRAM-SHA-512',
      'ssl.keystore.type=PEM',
      'ssl.keystore.location=/node.pem',
      'ssl.truststore.type=PEM',
      'ssl.truststore.location=/ca.pem',
      'listener.name.controller.ssl.principal.mapping.rules=RULE:^CN=node-.*$/node/',
      'peer.principals=User:node',
    )
    const nodes = machineNodes(read(...file), 2)
    const [first, second] = nodes.map(({ overrides }) => read(...file, ...overrides)) as [NodeConfig, NodeConfig]
    expect(second.listeners).toMatchObject([{ name: 'CLIENTS', bind: { port: 9192 }, securityProtocol: 'SASL_SSL' }])
    expect(second.security.peers?.tls).toEqual(first.security.peers?.tls)
    expect(second.security.peers?.nodes.isNode('CN=node-2')).toBe(true)
    expect(second.security.listeners.get('CLIENTS')?.tls).toEqual(first.security.listeners.get('CLIENTS')?.tls)
    expect(nodes.map(({ url }) => url)).toEqual(['https://127.0.0.1:8180', 'https://127.0.0.1:8280'])
  })

  it.each([
    [['process.roles=controller'], 'process.roles has no broker'],
    [['node.id=1000', 'controller.quorum.voters=1000@a:1'], '1000 is too large'],
    [['http.listener='], 'requires an HTTP listener for the combined health'],
    [['http.listener=:65500'], '65500 is too large'],
    [['http.listener=:8992'], ':9092 would be used twice'],
    [['http.listener=:8893'], ':9093 would be used twice'],
  ])('are refused with %j', (changed, message) => {
    expect(() => machineNodes(read(...settings(...changed)), 2)).toThrow(message)
  })
})

describe('--nodes', () => {
  it('takes auto or a number', () => {
    const config = read(...settings())
    expect(nodeCount('auto', config)).toBeGreaterThan(0)
    expect(nodeCount('3', config)).toBe(3)
    for (const wrong of ['0', '-1', '1.5', 'all', '', '65'])
      expect(() => nodeCount(wrong, config)).toThrow('not allowed')
  })

  it.each([
    [64, null, 64],
    [64, 2048, 4],
    [2, 2048, 2],
    [64, 1000, 1],
    [64, 300, 1],
  ])('with auto, %i cores and %s MiB runs %i nodes', (cores, mib, count) => {
    const memoryBytes = mib === null ? null : mib * 2 ** 20
    expect(nodeCount('auto', read(...settings()), { cores, memoryBytes })).toBe(count)
  })

  it('never leaves out a node that has data', () => {
    const directory = mkdtempSync(join(tmpdir(), 'millrace-nodes-'))
    directories.push(directory)
    for (const id of [1002, 69_002]) mkdirSync(join(directory, 'nodes', String(id)), { recursive: true })
    const config = read(...settings(`log.dirs=${directory}`))
    expect(() => nodeCount('2', config)).toThrow('there are 70 nodes with data')
    rmSync(join(directory, 'nodes', '69002'), { recursive: true })
    expect(() => nodeCount('1', config)).toThrow('there are 2 nodes with data')
    expect(nodeCount('2', config)).toBe(2)
    expect(nodeCount('auto', config)).toBeGreaterThanOrEqual(2)
    expect(nodeCount('auto', config, { cores: 1, memoryBytes: 2 ** 28 })).toBe(2)
  })
})
