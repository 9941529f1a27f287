// Writes and reads records with the serializers of @confluentinc/schemaregistry. clients_test.go describes the requests.
import { readFileSync } from 'node:fs'
import { Agent } from 'node:https'
import { createInterface } from 'node:readline'
import { createMutableRegistry, fromJson, toJson } from '@bufbuild/protobuf'
import * as sr from '@confluentinc/schemaregistry'

/**
 * @typedef {object} Request
 * @property {'write' | 'read'} action
 * @property {string} registry
 * @property {string} [authority]
 * @property {string} [user]
 * @property {string} [password]
 * @property {string} topic
 * @property {sr.SubjectNameStrategyType} [strategy]
 * @property {string} subject
 * @property {'AVRO' | 'PROTOBUF' | 'JSON'} type
 * @property {string} message
 * @property {string} file
 * @property {string} generated
 * @property {string} schema
 * @property {{name: string, schema: string}[]} [references]
 * @property {boolean} [normalize]
 * @property {boolean} [lookUp]
 * @property {import('@bufbuild/protobuf').JsonValue} record
 * @property {string} data
 */

/** @type {(request: Request, client: sr.SchemaRegistryClient) => Promise<Buffer>} */
async function writeMessage(request, client) {
  const module = await import(`${request.generated}/javascript/${request.file.replace(/\.proto$/, '_pb.js')}`)
  const generated = Object.values(module).find((value) => value.typeName === request.message)
  const serializer = new sr.ProtobufSerializer(client, sr.SerdeType.VALUE, {
    autoRegisterSchemas: !request.lookUp,
    normalizeSchemas: request.normalize,
    subjectNameStrategyType: request.strategy,
    registry: createMutableRegistry(generated),
  })
  return serializer.serialize(request.topic, fromJson(generated, request.record))
}

/**
 * Writes Avro or JSON. These serializers would guess a schema from the record, so applications register theirs first.
 * @type {(request: Request, client: sr.SchemaRegistryClient) => Promise<Buffer>}
 */
async function writeValue(request, client) {
  const { topic, subject, type: schemaType, schema, record } = request
  const references = []
  for (const { name, schema } of request.references ?? []) {
    await client.register(name, { schemaType, schema })
    references.push({ name, subject: name, version: await client.getVersion(name, { schemaType, schema }) })
  }
  await client.register(subject, { schemaType, schema, references })
  const config = { useLatestVersion: true, subjectNameStrategy: () => subject }
  if (schemaType === 'JSON') {
    return new sr.JsonSerializer(client, sr.SerdeType.VALUE, { ...config, validate: true }).serialize(topic, record)
  }
  const value = schema.startsWith('[') ? { [request.message]: record } : record
  return new sr.AvroSerializer(client, sr.SerdeType.VALUE, config).serialize(topic, value)
}

/** @type {(request: Request, client: sr.SchemaRegistryClient) => Promise<object>} */
async function read(request, client) {
  const { topic, type } = request
  const data = Buffer.from(request.data, 'base64')
  if (type !== 'PROTOBUF') {
    const deserializer =
      type === 'AVRO'
        ? new sr.AvroDeserializer(client, sr.SerdeType.VALUE, {})
        : new sr.JsonDeserializer(client, sr.SerdeType.VALUE, { validate: true })
    return { record: await deserializer.deserialize(topic, data) }
  }
  const deserializer = new sr.ProtobufDeserializer(client, sr.SerdeType.VALUE, {})
  const message = await deserializer.deserialize(topic, data)
  const descriptor = deserializer.fileRegistry.getMessage(message.$typeName)
  if (!descriptor) throw new Error(`the registry's schema lacks ${message.$typeName}`)
  return { message: message.$typeName, record: toJson(descriptor, message, { useProtoFieldName: true }) }
}

/** @type {(request: Request) => Promise<object>} */
async function answer(request) {
  /** @type {sr.ClientConfig} */
  const config = { baseURLs: [request.registry] }
  if (request.authority) {
    config.createAxiosDefaults = { httpsAgent: new Agent({ ca: readFileSync(request.authority) }) }
    config.basicAuthCredentials = { credentialsSource: 'USER_INFO', userInfo: `${request.user}:${request.password}` }
  }
  const client = new sr.SchemaRegistryClient(config)
  try {
    if (request.action === 'read') return await read(request, client)
    const write = request.type === 'PROTOBUF' ? writeMessage : writeValue
    return { data: (await write(request, client)).toString('base64') }
  } catch (error) {
    if (error instanceof sr.RestError) return { code: error.errorCode, error: error.message }
    return { error: String(error) }
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(await answer(JSON.parse(line))))
}
