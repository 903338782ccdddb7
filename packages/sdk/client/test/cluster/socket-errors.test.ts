import { expect, it } from 'vitest'
import { socketError } from '../../src/cluster/socket-errors.ts'

it.each([
  ['connect ECONNREFUSED ::1:9092', 'connect ECONNREFUSED [::1]:9092'],
  ['connect ETIMEDOUT 2001:db8::7:9092', 'connect ETIMEDOUT [2001:db8::7]:9092'],
  ['connect ECONNREFUSED 127.0.0.1:9092', 'connect ECONNREFUSED 127.0.0.1:9092'],
])('%s names the address as the client accepts it', (message, named) => {
  const sides = { broker: 'BROKER', wasConnected: false, hasCertificate: false }
  expect(socketError(new Error(message), sides).message).toBe(`could not connect to BROKER: ${named}`)
})
