// Renders the chart in deploy/ and runs what its pods would run. Skipped if Helm is not installed.
import { execFile, execFileSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { podState } from '../../../../../deploy/helm/files/probes.ts'
import { readFiles } from '../../../../../deploy/helm/files/release.ts'
import { createTestCluster } from '../../src/index.ts'
import { argumentsOf, DOMAIN, find, HAS_HELM, helm, type Manifest, nodeOf, render } from './render.ts'

const CLI = fileURLToPath(new URL('../../../../cli/src/main.js', import.meta.url))

describe.skipIf(!HAS_HELM)('the Helm chart', () => {
  let directory: string

  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'millrace-helm-'))
  })

  afterAll(() => rmSync(directory, { recursive: true }))

  it("passes Helm's own checks", () => {
    expect(helm('lint --strict', [])).toMatchObject({ status: 0 })
  })

  it.each([1, 3, 5])('gives each of %i nodes settings that it accepts, and a vote', (nodes) => {
    const manifests = render(`nodes=${nodes}`, 'settings.log\\.retention\\.bytes=100000000000')
    expect(find(manifests, 'StatefulSet').spec.replicas).toBe(nodes)
    const text = find(manifests, 'ConfigMap').data['server.properties'] as string
    expect(text).toContain('log.retention.bytes=100000000000\n')
    for (let index = 0; index < nodes; index++) {
      const config = nodeOf(manifests, index)
      expect(config.nodeId).toBe(index + 1)
      expect(config.voters.map(({ id }) => id)).toEqual(Array.from({ length: nodes }, (_, at) => at + 1))
    }
  })

  it('adds brokers without a vote, and without changing the other pods', () => {
    const manifests = render('nodes=5', 'controllers=3')
    expect(nodeOf(manifests, 3)).toMatchObject({
      nodeId: 4,
      controller: false,
      voters: [{ id: 1 }, { id: 2 }, { id: 3 }],
    })
    expect(find(manifests, 'StatefulSet').spec.template).toEqual(find(render(), 'StatefulSet').spec.template)
  })

  it('requires a machine for each pod, unless the values have their own rule', () => {
    const affinity = (...values: string[]) => find(render(...values), 'StatefulSet').spec.template.spec.affinity
    expect(affinity().podAntiAffinity).toMatchObject({
      requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'kubernetes.io/hostname' }],
    })
    const own = 'preferredDuringSchedulingIgnoredDuringExecution'
    expect(Object.keys(affinity(`affinity.podAntiAffinity.${own}[0].weight=1`).podAntiAffinity)).toEqual([own])
  })

  it('gives the pods a bucket and its credentials', () => {
    const url = 's3://events/prod?region=eu-west-1&forcePathStyle=true'
    const manifests = render(
      `settings.remote\\.log\\.storage\\.url=${url}`,
      'environmentSecret=s3',
      'serviceAccountName=role',
    )
    expect(find(manifests, 'ConfigMap').data['server.properties']).toContain(`remote.log.storage.url=${url}\n`)
    expect(find(manifests, 'StatefulSet').spec.template.spec).toMatchObject({
      serviceAccountName: 'role',
      containers: [{ envFrom: [{ secretRef: { name: 's3' } }] }],
    })
  })

  it('adds a schema registry to the nodes and their service on request', () => {
    const manifests = render('schemaRegistryPort=8081')
    expect(argumentsOf(manifests)).toContain('schema.registry.listener=:8081')
    const text = JSON.stringify(manifests.filter(({ kind }) => kind === 'Service'))
    expect(text).toContain('{"name":"schemas","port":8081,"targetPort":"schemas"}')
    expect(JSON.stringify(render())).not.toContain('schemas')
  })

  it('gives nodes a console, and a service that sends each browser to one of them', () => {
    const manifests = render()
    expect(argumentsOf(manifests)).toContain('console.listener=:8090')
    const service = manifests.find(({ metadata }) => metadata.name === 'millrace-console')
    expect(service).toMatchObject({
      spec: { sessionAffinity: 'ClientIP', ports: [{ port: 8090, targetPort: 'console' }] },
    })
    expect(JSON.stringify(render('consolePort=0'))).not.toContain('console')
  })

  it('passes settings whole to secured nodes, and the number of processes', () => {
    const manifests = render('security.secret=s', 'processes=auto', "settings.broker\\.rack=it's a rack")
    expect(argumentsOf(manifests).join(' ')).toBe(
      "server --config /etc/millrace/server.properties --override broker.rack=it's a rack --override num.partitions=3 --override console.listener=:8090 --nodes auto",
    )
  })

  describe('before an upgrade', () => {
    it('runs a Job that no Service selects', () => {
      const metadata = { labels: { 'app.kubernetes.io/name': 'millrace-check' } }
      expect(find(render(), 'Job')).toMatchObject({
        metadata: { annotations: { 'helm.sh/hook': 'pre-upgrade' } },
        spec: { template: { metadata, spec: { securityContext: { runAsNonRoot: true } } } },
      })
      expect(find(render('skipUpgradeCheck=true'), 'Job')).toBeUndefined()
    })

    it.each([false, true])('sees the needed nodes, and that a pod is down (secured: %s)', async (secured) => {
      await using cluster = await createTestCluster({ nodes: 3, http: true, secured })
      const pods = cluster.http.map((url) => new URL(url).host)
      const ask = () => Promise.all(pods.map(podState))
      await cluster.client.admin.createTopic({ name: 'orders', partitions: 1, replicationFactor: 3 })
      const all: unknown = expect.arrayContaining([1, 2, 3])
      const ready = { state: 'ready', isSecured: secured, needed: { voters: all, brokers: all } }
      await expect.poll(ask, { timeout: 60_000 }).toMatchObject([ready, ready, ready])
      await cluster.stop(1)
      expect((await ask())[0]).toEqual({ state: 'unreachable', message: expect.stringContaining('does not respond') })
      // The other pods are ready, but report that the cluster needs them.
      const blocked = { state: 'blocked', message: expect.stringContaining('cannot lose another voter') }
      await expect.poll(ask).toContainEqual(expect.objectContaining(blocked))
    })

    it('says why a pod is not ready', async () => {
      const body = JSON.stringify({ ready: false, reasons: [{ message: 'The disk is full.' }] })
      await using pod = createServer((_, response) => void response.writeHead(503).end(body)).listen(0, '127.0.0.1')
      await once(pod, 'listening')
      const result = await podState(`127.0.0.1:${(pod.address() as AddressInfo).port}`)
      expect(result).toMatchObject({
        state: 'unready',
        message: expect.stringContaining('is not ready: The disk is full.'),
      })
    })
  })

  describe('for clients outside the Kubernetes cluster', () => {
    const NODE_PORTS = ['external.type=NodePort', 'external.hosts={k8s.example,k8s.example,10.0.0.7}']
    const BALANCERS = ['external.type=LoadBalancer', 'external.hosts={a.example,b.example,c.example}']
    const OPEN = 'external.allowPlaintext=true'

    const serviceOf = (manifests: readonly Manifest[], index: number): Manifest | undefined =>
      manifests.find(({ metadata }) => metadata.name === `millrace-${index}-external`)

    it('routes a node port to each process, which advertises it', () => {
      const manifests = render(...NODE_PORTS, OPEN, 'processes=2')
      for (const [index, host] of ['k8s.example', 'k8s.example', '10.0.0.7'].entries()) {
        const port = 30_094 + index
        expect(nodeOf(manifests, index).listeners).toMatchObject([
          { advertised: { host: `millrace-${index}.${DOMAIN}`, port: 9092 } },
          { bind: { port: 9094 }, advertised: { host, port } },
        ])
        expect(serviceOf(manifests, index)?.spec).toMatchObject({
          type: 'NodePort',
          publishNotReadyAddresses: true,
          selector: { 'statefulset.kubernetes.io/pod-name': `millrace-${index}` },
          ports: [
            { nodePort: port, targetPort: 9094 },
            { nodePort: port + 100, targetPort: 9194 },
          ],
        })
      }
      expect(serviceOf(render(), 0)).toBeUndefined()
      expect(nodeOf(render(), 0).listeners).toHaveLength(1)
    })

    it('gives each secured pod a load balancer, whose name is in its certificate', () => {
      const hosts = [0, 1, 2].map((index) => `millrace-${index}.${DOMAIN}`).join()
      const secure = join(directory, 'secure')
      const external = ['--external', 'a.example,b.example,c.example']
      execFileSync(process.execPath, [CLI, 'security', 'init', secure, '--hosts', hosts, ...external])
      const options = ['external.annotations.dns=to {host}', 'external.sourceRanges={10.0.0.0/8}']
      const manifests = render(...BALANCERS, 'security.secret=s', ...options)
      const node = nodeOf(manifests, 1, readFiles(secure))
      expect(node.listeners).toMatchObject([
        { securityProtocol: 'SASL_SSL', advertised: { host: `millrace-1.${DOMAIN}`, port: 9092 } },
        { securityProtocol: 'SASL_SSL', bind: { port: 9094 }, advertised: { host: 'b.example', port: 9094 } },
      ])
      const certificate = new X509Certificate(node.properties.get('ssl.keystore.certificate.chain') ?? '')
      expect(certificate.checkHost('b.example')).toBe('b.example')
      expect(serviceOf(manifests, 1)).toMatchObject({
        metadata: { annotations: { dns: 'to b.example' } },
        spec: {
          type: 'LoadBalancer',
          loadBalancerSourceRanges: ['10.0.0.0/8'],
          ports: [{ port: 9094, targetPort: 9094 }],
        },
      })
    })

    it.each([
      [NODE_PORTS, 'without authentication'],
      [[...NODE_PORTS, OPEN, 'nodes=5'], 'needs 5 hosts'],
      [[...NODE_PORTS, OPEN, 'processes=auto'], 'set processes to a number'],
      [[...NODE_PORTS, OPEN, 'external.type=LoadBalancer'], 'has a host twice'],
      [[...BALANCERS, OPEN, 'external.hosts={a b,c,d}'], 'hosts'],
    ])('refuses %j', (values, message) => {
      expect(helm('template millrace', values).stderr).toContain(message)
    })
  })

  it('applies a cluster file with a Job', { timeout: 120_000 }, async () => {
    const values = [
      'nodes=1',
      'apply.file=topics:\n  007:\n',
      'apply.files.schemas/a\\.avsc=text',
      'apply.args={--allow,routing}',
    ]
    const manifests = render(...values).filter(({ metadata }) => metadata.name === 'millrace-apply')
    const { spec } = find(manifests, 'Job').spec.template
    const { data } = find(manifests, 'ConfigMap')
    const items = [{ key: 'cluster.yaml' }, { key: Object.keys(data)[1], path: 'schemas/a.avsc' }]
    expect(spec).toMatchObject({ volumes: [{ configMap: { items } }] })

    await using cluster = await createTestCluster({ secured: false })
    const cwd = mkdtempSync(join(directory, 'job-'))
    writeFileSync(join(cwd, 'cluster.yaml'), data['cluster.yaml'] ?? '')
    writeFileSync(join(cwd, 'millrace'), `#!/bin/sh\nexec "${process.execPath}" "${CLI}" "$@"\n`, { mode: 0o755 })
    const [shell = '', ...args] = [...spec.containers[0].command, ...spec.containers[0].args]
    await promisify(execFile)(shell, args, {
      cwd,
      env: { PATH: `${cwd}:${process.env['PATH']}`, MILLRACE_BOOTSTRAP: cluster.bootstrap.join() },
    })
    expect(await cluster.client.admin.describeTopic('007')).toMatchObject({ name: '007' })

    expect(helm('template millrace', [...values, 'security.secret=s']).stderr).toContain('apply.secret')
    const secured = find(render(...values, 'security.secret=s', 'apply.secret=a', 'schemaRegistryPort=8081'), 'Job')
    expect(JSON.stringify(secured)).toMatch(/https:..millrace-0.*admin\.properties.*"secretName":"a"/)
  })

  it.each(['nodes=2', 'settings.node\\.id=7', 'unknown=1'])('refuses %s', (value) => {
    expect(helm('template millrace', [value]).status).not.toBe(0)
  })
})
