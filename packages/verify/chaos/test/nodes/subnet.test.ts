import { expect, it } from 'vitest'
import { freeSubnet } from '../../src/nodes/subnet.ts'

const ROUTES = `default via 192.0.2.1 dev eth0
192.0.2.0/24 dev eth0 proto kernel scope link src 192.0.2.2
198.18.7.0/24 via 198.18.7.254 dev millrace-7
local 198.18.9.1 dev lo table local proto kernel scope host src 198.18.9.1
broadcast 192.0.2.255 dev eth0 table local proto kernel scope link src 192.0.2.2`

it('chooses a network that no route leads to', () => {
  expect(freeSubnet(ROUTES, 300)).toBe('198.18.44')
  expect(freeSubnet(ROUTES, 7)).toBe('198.18.8')
  expect(freeSubnet(ROUTES, 9)).toBe('198.18.10')
})

it('finds none where a route covers all of them', () => {
  expect(freeSubnet(`${ROUTES}\n198.16.0.0/12 dev vpn0`, 7)).toBeNull()
})
