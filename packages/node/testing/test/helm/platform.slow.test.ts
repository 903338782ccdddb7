import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createCa } from '@millrace/certificates'
import { describe, expect, it, onTestFinished } from 'vitest'
import { parse } from 'yaml'
import { podFiles, podIdentity } from '../../../../../deploy/helm/files/pod-files.ts'
import { CHART, DOMAIN, find, HAS_HELM, helm, nodeOf, render, renderChart, sourcesOf } from './render.ts'

const TLS = ['security.tlsSecret=tls', 'security.adminSecret=admin']

const podOf = (...values: string[]) => find(render(...values), 'StatefulSet').spec.template.spec

describe.skipIf(!HAS_HELM)('the Helm chart on a platform', () => {
  it("secures the nodes with cert-manager's Secret", () => {
    const ca = createCa({ name: 'CA' })
    const { key, certificate } = ca.issue({ name: 'nodes', hosts: [`millrace-3.${DOMAIN}`] })
    const texts = { 'tls.key': key, 'tls.crt': certificate, 'ca.crt': ca.certificate, password: 'a"\\b\n' }
    const secrets = new Map(Object.entries(texts).map(([name, text]) => [name, Buffer.from(text)]))
    const manifests = render(...TLS, 'nodes=4', 'external.type=NodePort', 'external.hosts={a,a,a,a}')
    const node = nodeOf(manifests, 3, secrets)
    expect(node.listeners.map(({ securityProtocol }) => securityProtocol)).toEqual(['SASL_SSL', 'SASL_SSL'])
    expect(node.properties.get('peer.principals')).toBe('User:CN=nodes')
    expect(podIdentity(podFiles(sourcesOf(manifests, secrets), 3))).toContain(key)
    expect(() => nodeOf(manifests, 0, secrets)).toThrow('is not valid for millrace-0')
    secrets.delete('ca.crt')
    expect(() => nodeOf(manifests, 3, secrets)).toThrow('has no ca.crt')
  })

  it('spreads racks over zones, and keeps the token and the Secrets from the node', () => {
    const pod = podOf('rack.enabled=true', ...TLS)
    expect(pod).toMatchObject({
      serviceAccountName: 'millrace',
      topologySpreadConstraints: [{ topologyKey: 'topology.kubernetes.io/zone', whenUnsatisfiable: 'DoNotSchedule' }],
    })
    expect(pod.containers[0]).toMatchObject({ volumeMounts: [{ name: 'data' }, { name: 'config' }, { name: 'tmp' }] })
    expect(find(render(), 'ClusterRole')).toBeUndefined()
  })

  it('passes the usual pod values on', () => {
    const lists = ['Env', 'Volumes', 'VolumeMounts', 'Containers', 'InitContainers']
    const values = ['priorityClassName=high', 'containerSecurityContext.readOnlyRootFilesystem=false', 'podLabels.a=b']
    const pod = podOf(
      ...values,
      'commonLabels.c=d',
      'hookAnnotations.e=f',
      ...lists.map((list) => `extra${list}[0].name=x`),
    )
    const extra: unknown = expect.arrayContaining([{ name: 'x' }])
    expect(pod).toMatchObject({
      priorityClassName: 'high',
      initContainers: extra,
      containers: [
        { env: extra, volumeMounts: extra, securityContext: { readOnlyRootFilesystem: false } },
        { name: 'x' },
      ],
      volumes: extra,
    })
    expect(JSON.stringify(render('platformAssignsUser=true'))).not.toMatch(/"(runAsUser|runAsGroup|fsGroup)"/)
  })

  it('works as a subchart with a condition and another name', () => {
    const parent = mkdtempSync(join(tmpdir(), 'millrace-helm-'))
    onTestFinished(() => rmSync(parent, { recursive: true }))
    cpSync(CHART, join(parent, 'charts/millrace'), { recursive: true })
    const dependencies = [{ name: 'millrace', version: '>=0.0.0-0', alias: 'kafka', condition: 'kafka.enabled' }]
    writeFileSync(
      join(parent, 'Chart.yaml'),
      JSON.stringify({ apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies }),
    )
    const manifests = renderChart(parent, ['kafka.enabled=true', 'kafka.fullnameOverride=bus', 'global.team=a'])
    expect(nodeOf(manifests, 0).peer.advertised.host).toBe('bus-0.bus-nodes.default.svc.cluster.local')
  })

  it('gives Prometheus the metrics and the alerts', () => {
    const manifests = render('serviceMonitor.enabled=true,serviceMonitor.labels.a=b', 'prometheusRule.enabled=true')
    expect(find(manifests, 'ServiceMonitor')).toMatchObject({
      metadata: { labels: { a: 'b' } },
      spec: { endpoints: [{ port: 'metrics', scheme: 'http' }] },
    })
    const alerts: unknown = parse(readFileSync(join(CHART, 'files/alerts.yaml'), 'utf8'))
    expect(find(manifests, 'PrometheusRule').spec).toEqual(alerts)
  })

  it('opens the ports of each process to clients, but no inter-node port', () => {
    const manifests = render(
      'networkPolicy.enabled=true',
      'networkPolicy.clients[0].ipBlock.cidr=10.0.0.0/8',
      'processes=2',
    )
    const ports = (...numbers: number[]): object[] => numbers.map((port) => ({ port }))
    expect(find(manifests, 'NetworkPolicy').spec).toMatchObject({
      ingress: [
        { from: [{ podSelector: { matchLabels: { 'app.kubernetes.io/instance': 'millrace' } } }] },
        { from: [{ ipBlock: { cidr: '10.0.0.0/8' } }], ports: ports(9092, 9192, 8090) },
        { ports: ports(8080, 8180, 8280) },
      ],
    })
  })

  it.each([
    [['security.tlsSecret=tls'], 'set both'],
    [[...TLS, 'security.secret=s'], 'cannot be combined'],
    [[...TLS, 'serviceMonitor.enabled=true'], 'set tlsConfig'],
    [['rack.enabled=true', 'settings.broker\\.rack=a'], 'remove it from settings'],
    [['controllers=5'], 'would lose voters'],
  ])('refuses %j', (values, message) => {
    expect(helm('template millrace', values).stderr).toContain(message)
  })
})
