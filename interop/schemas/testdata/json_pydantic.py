"""Prints two versions of a model as pydantic describes them, and a record of each. The second accepts more."""

import datetime
import decimal
import enum
import json
import uuid
from typing import Annotated, Any, Literal

from pydantic import BaseModel, ConfigDict, Field


class Closed(BaseModel):
    model_config = ConfigDict(extra="forbid")


class Card(Closed):
    method: Literal["card"]
    last_digits: str = Field(pattern=r"^\d{4}$")


class Invoice(Closed):
    method: Literal["invoice"]
    due: datetime.date


class Cash(Closed):
    method: Literal["cash"]


class OldState(enum.Enum):
    OPEN = "open"


class State(enum.Enum):
    OPEN = "open"
    PAID = "paid"


class OldOrder(Closed):
    id: uuid.UUID
    state: OldState
    count: int = Field(gt=0, le=10)
    price: decimal.Decimal
    note: str
    payment: Annotated[Card | Invoice, Field(discriminator="method")]
    labels: dict[str, int] = {}
    parts: list[OldOrder] = []


class Order(Closed):
    """An order."""

    id: uuid.UUID
    state: State = Field(description="where it stands")
    count: float = Field(gt=0, le=100)
    price: decimal.Decimal
    note: str | None = None
    payment: Annotated[Cash | Card | Invoice, Field(discriminator="method")] | None
    labels: dict[str, int | str] = {}
    parts: list[Order] = []
    position: tuple[float, float] | None = None


def main() -> None:
    record: dict[str, Any] = {"id": uuid.UUID(int=1), "state": "open", "count": 1, "price": "-1.50", "note": "é"}
    record["payment"] = {"method": "card", "last_digits": "1234"}
    for model in (OldOrder, Order):
        document = model.model_validate(record | {"parts": [record]}).model_dump_json()
        print(json.dumps({"Schema": json.dumps(model.model_json_schema(), indent=2), "Document": document}))


main()
