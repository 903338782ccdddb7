import { request } from 'node:http'
import { expect, test } from 'vitest'
import { TestRegistry } from './registry.ts'

function statusFor(url: string, headers: Readonly<Record<string, string>>): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    request(`${url}/subjects`, { headers }, (answer) => resolve(answer.resume().statusCode))
      .on('error', reject)
      .end()
  })
}

test('applications may use any host name, but cross-origin web pages are rejected', async () => {
  await using registry = await TestRegistry.start()
  const browser = { 'accept-language': 'en' }
  expect(await statusFor(registry.url, { host: 'registry.example.com' })).toBe(200)
  expect(await statusFor(registry.url, browser)).toBe(200)
  expect(await statusFor(registry.url, { ...browser, host: 'localhost:8081' })).toBe(200)
  expect(await statusFor(registry.url, { ...browser, host: 'evil.example.com' })).toBe(403)
  expect(await statusFor(registry.url, { ...browser, origin: 'http://evil.example.com' })).toBe(403)
})
