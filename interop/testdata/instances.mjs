// Runs many clients of KafkaJS in one process. The argument is the folder of node_modules. clients_instances_test.go
// describes the input and the output.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'

const { Kafka, Partitioners, logLevel } = createRequire(process.argv[2] + '/x.js')('kafkajs')

function kafkaOf (settings) {
  const protocol = settings['security.protocol']
  const ca = settings['ssl.ca.location']
  const sasl = {
    mechanism: settings['sasl.mechanism'], username: settings['sasl.username'], password: settings['sasl.password']
  }
  return new Kafka({
    brokers: settings['bootstrap.servers'].split(','),
    clientId: settings['client.id'],
    ssl: protocol.endsWith('SSL') && (ca ? { ca: readFileSync(ca) } : true),
    sasl: protocol.startsWith('SASL') ? sasl : undefined,
    connectionTimeout: 10000, // the default of a second is too short for a busy machine
    logLevel: logLevel.NOTHING
  })
}

async function write ({ id, settings, topic, key, bytes, aheadMs, pauseMs }, signal) {
  const transactionalId = settings['transactional.id']
  const exactlyOnce = transactionalId && { transactionalId, idempotent: true, maxInFlightRequests: 1 }
  const producer = kafkaOf(settings).producer({ createPartitioner: Partitioners.DefaultPartitioner, ...exactlyOnce })
  try {
    await producer.connect()
    while (true) {
      const transaction = transactionalId && await producer.transaction()
      const message = { key: key || null, value: 'x'.repeat(bytes), timestamp: String(Date.now() + aheadMs) }
      await (transaction || producer).send({ topic, messages: [message] })
      if (transaction) await transaction.commit()
      console.log(id, 'works')
      await setTimeout(pauseMs, null, { signal })
    }
  } finally {
    await producer.disconnect()
  }
}

async function read ({ id, settings, topic, pauseMs }, signal) {
  const number = name => settings[name] && Number(settings[name])
  const consumer = kafkaOf(settings).consumer({
    groupId: settings['group.id'],
    sessionTimeout: number('session.timeout.ms'),
    heartbeatInterval: number('heartbeat.interval.ms'),
    rebalanceTimeout: number('max.poll.interval.ms'),
    maxWaitTimeInMs: 500
  })
  const stopped = once(signal, 'abort')
  const crashed = new Promise(resolve => {
    consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || resolve(payload.error))
  })
  try {
    await consumer.connect()
    await consumer.subscribe({ topics: [topic], fromBeginning: true })
    await consumer.run({
      eachBatch: async () => {
        console.log(id, 'works')
        await setTimeout(pauseMs)
      }
    })
    throw await Promise.race([stopped, crashed])
  } finally {
    await consumer.disconnect()
  }
}

const instances = new Map()
for await (const line of createInterface({ input: process.stdin })) {
  const order = JSON.parse(line)
  if (order.stop) {
    instances.get(order.id).abort()
    continue
  }
  instances.set(order.id, new AbortController())
  const run = order.settings['group.id'] ? read : write
  run(order, instances.get(order.id).signal).catch(e => console.log(order.id, 'ended', JSON.stringify(String(e))))
}
process.exit(0)
